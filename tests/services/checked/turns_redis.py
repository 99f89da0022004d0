"""Adapters for wallet.accord, rooms.accord and seats.accord, on the Redis at `REDIS_PORT`."""

import os

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

DUPLICATE = "if redis.call('SISMEMBER', 'ids', ARGV[1]) == 1 then return 1 end "

TOP_UP = "redis.call('SADD', 'ids', ARGV[1]) redis.call('INCRBY', 'balance', ARGV[2])"

SPEND = """
if tonumber(ARGV[2]) > tonumber(redis.call('GET', 'balance') or 0) then return 0 end
if redis.call('SADD', 'ids', ARGV[1]) == 1 then redis.call('DECRBY', 'balance', ARGV[2]) end
return 1
"""

ENTER = """
if tonumber(redis.call('HGET', 'taken', ARGV[2]) or 0) >= 9 then return 0 end
if redis.call('SADD', 'ids', ARGV[1]) == 1 then redis.call('HINCRBY', 'taken', ARGV[2], 1) end
return 1
"""

RELEASE = """
if redis.call('HGET', 'holds', ARGV[1]) == ARGV[2] then redis.call('HDEL', 'holds', ARGV[1]) end
"""


class Connected:
    def __init__(self, node):
        port = int(os.environ["REDIS_PORT"])
        self.redis = redis.Redis(port=port, retry=Retry(NoBackoff(), 0), decode_responses=True)

    def once(self, script, id, argument):
        return bool(self.redis.eval(DUPLICATE + script, 0, id, argument))


class ChecksFirst(Connected):
    """A duplicate that overlaps the first attempt is refused, but only if that took the last."""

    def once(self, script, id, argument):
        return bool(self.redis.sismember("ids", id) or self.redis.eval(script, 0, id, argument))


class Wallet(Connected):
    def top_up(self, id, amount):
        self.redis.eval(DUPLICATE + TOP_UP, 0, id, amount)

    def spend(self, id, amount):
        return self.once(SPEND, id, amount)

    def read_state(self):
        balance, ids = self.redis.pipeline().get("balance").smembers("ids").execute()
        return {"balance": int(balance or 0), "entries": ids}


class WalletChecksFirst(ChecksFirst, Wallet):
    pass


class Rooms(Connected):
    def enter(self, room, guest):
        return self.once(ENTER, guest, room)


class RoomsChecksFirst(ChecksFirst, Rooms):
    pass


class Seats(Connected):
    def hold(self, seat, buyer):
        return bool(self.redis.hsetnx("holds", seat, buyer))

    def release(self, seat, buyer):
        self.redis.eval(RELEASE, 0, seat, buyer)

    def read_state(self):
        return {"holder": self.redis.hgetall("holds")}


class ShowsBytes(Seats):
    def read_state(self):
        holds = self.redis.hgetall("holds").items()
        return {"holder": {seat.encode(): buyer.encode() for seat, buyer in holds}}


class GetThenDelete(Seats):
    """Of two overlapping releases, one can delete the hold of the next buyer."""

    def release(self, seat, buyer):
        if self.redis.hget("holds", seat) == buyer:
            self.redis.hdel("holds", seat)
