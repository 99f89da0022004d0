DROP TABLE IF EXISTS stock, deliveries, holds, shipments;
CREATE TABLE stock (item text PRIMARY KEY, quantity bigint NOT NULL);
CREATE TABLE deliveries (id text PRIMARY KEY);
CREATE TABLE holds (id text PRIMARY KEY, item text NOT NULL, quantity bigint NOT NULL, status text NOT NULL);
CREATE TABLE shipments (id text PRIMARY KEY, quantity bigint NOT NULL);
