-- sluice sql test --extension-dir examples/sql/functions examples/sql/fraud.test.sql
RUN SCRIPT 'fraud.sql';

--@test: the third payment in a minute is reported, with its card masked
INSERT INTO payments (ROWTIME, account, card, amount) VALUES (1000, 'zoë', '4111 1111 1111 1234', 10.10);
INSERT INTO payments (ROWTIME, account, card, amount) VALUES (2000, 'zoë', '4111 1111 1111 1234', 20.20);
INSERT INTO payments (ROWTIME, account, card, amount) VALUES (3000, 'zoë', '4111 1111 1111 1234', 0.01);
ASSERT VALUES suspects (account, WINDOWSTART, WINDOWEND, card, total) VALUES ('zoë', 0, 60000, '****1234', 30.31);

--@test: the result has the columns that its readers expect
ASSERT TABLE suspects (account STRING PRIMARY KEY, card STRING, total DECIMAL(10, 2)) WITH (VALUE_FORMAT = 'JSON');

--@test: an amount must be a number
--@expected.message: AMOUNT
INSERT INTO payments (account, amount) VALUES ('zoë', 'much');
