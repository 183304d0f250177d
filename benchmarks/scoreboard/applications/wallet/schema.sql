CREATE TABLE credits (deposit_id bigint NOT NULL, idempotency_key text UNIQUE);
CREATE TABLE vouchers (code bigint PRIMARY KEY, used boolean NOT NULL DEFAULT false);
CREATE TABLE redemptions (code bigint NOT NULL REFERENCES vouchers);
INSERT INTO vouchers SELECT generate_series(0, 9999);
