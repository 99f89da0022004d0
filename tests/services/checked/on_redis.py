"""Adapters for tickets.accord and notes.accord, on the Redis at the port `REDIS_PORT`."""

import os

import redis.asyncio
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff

ISSUE = """
local number = redis.call('INCR', 'issued')
redis.call('HSET', 'tickets', ARGV[1], number)
return number
"""


class Blind:
    """A right adapter that does not show its state."""

    retries = 0

    def __init__(self, node):
        port = int(os.environ["REDIS_PORT"])
        retry = Retry(NoBackoff(), self.retries)
        self.redis = redis.asyncio.Redis(port=port, retry=retry, decode_responses=True)

    async def issue(self, customer):
        return await self.redis.eval(ISSUE, 0, customer)

    async def ticket(self, customer):
        return int(await self.redis.hget("tickets", customer) or 0)


class Right(Blind):
    async def read_state(self):
        issued, tickets = await self.redis.pipeline().get("issued").hgetall("tickets").execute()
        return {"issued": int(issued or 0), "tickets": {k: int(n) for k, n in tickets.items()}}


class TwoCommands(Right):
    async def issue(self, customer):
        number = await self.redis.incr("issued")
        await self.redis.hset("tickets", customer, number)
        return number


class BlindRetries(Blind):
    retries = 1


class BlindGivesBack(Blind):
    """It takes a failed call to have used a number."""

    async def issue(self, customer):
        try:
            return await super().issue(customer)
        except redis.ConnectionError:
            await self.redis.decr("issued")
            raise


class LooksBeforeRetry(Right):
    """It repeats a call that has not taken effect, whose request may still be on its way."""

    async def issue(self, customer):
        before = await self.ticket(customer)
        try:
            return await super().issue(customer)
        except redis.ConnectionError:
            number = await self.ticket(customer)
            return await super().issue(customer) if number == before else number


class RetriedSet(Blind):
    """For notes.accord. Writing a value twice is harmless only if nothing comes between."""

    retries = 1

    async def put(self, key, text):
        await self.redis.set(key, text)

    async def get(self, key):
        return await self.redis.get(key)


class SingleSet(RetriedSet):
    retries = 0
