CREATE TABLE orders (id bigint PRIMARY KEY);
CREATE TABLE outbox (order_id bigint PRIMARY KEY REFERENCES orders);
