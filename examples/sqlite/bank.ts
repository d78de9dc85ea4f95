// The database of the example: accounts, and transfers that cannot overdraw them.
export const schema = `
  CREATE TABLE accounts (name TEXT PRIMARY KEY, balance INTEGER NOT NULL CHECK (balance >= 0)) STRICT;
  CREATE TABLE transfers (
    id TEXT PRIMARY KEY,
    payer TEXT NOT NULL REFERENCES accounts,
    payee TEXT NOT NULL REFERENCES accounts,
    amount INTEGER NOT NULL CHECK (amount > 0)
  ) STRICT;
  CREATE TRIGGER book AFTER INSERT ON transfers BEGIN
    UPDATE accounts SET balance = balance + NEW.amount WHERE name = NEW.payee;
    UPDATE accounts SET balance = balance - NEW.amount WHERE name = NEW.payer;
  END;`

/** The writes are idempotent, so they can be repeated after `OUTCOME_UNKNOWN`. */
export const statements = {
  open: 'INSERT INTO accounts VALUES (?, ?) ON CONFLICT DO NOTHING',
  transfer: 'INSERT INTO transfers VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING',
  balances: 'SELECT name, balance FROM accounts ORDER BY name',
}
