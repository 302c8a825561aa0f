-- Finds cards with three or more payments in a minute. With a broker running:
--   sluice sql start --set ksql.extension.dir=examples/sql/functions
--   sluice sql -f examples/sql/fraud.sql
SET 'auto.offset.reset' = 'earliest';

CREATE STREAM payments (account STRING KEY, card STRING, amount DECIMAL(10, 2))
  WITH (KAFKA_TOPIC = 'payments', PARTITIONS = 1, VALUE_FORMAT = 'JSON');

CREATE TABLE suspects AS
  SELECT account, LATEST_BY_OFFSET(MASK_CARD(card)) AS card, SUM(amount) AS total
  FROM payments
  WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 10 SECONDS)
  GROUP BY account
  HAVING COUNT(*) >= 3;
