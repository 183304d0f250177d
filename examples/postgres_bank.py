"""Test transfers between bank accounts on PostgreSQL with a model of the bank.

gong run examples/postgres_bank.py                              passes
gong run examples/postgres_bank.py --isolation read-committed   fails: updates are lost
"""

import psycopg

import gong
from gong.harness.adapters import postgres
from gong.harness.workloads import Request, mix, repeat

OPENING = (100, 100, 100, 100)


class Teller:
    def __init__(self, connection):
        self.db, self.close = connection, connection.close

    def balances(self):
        return [row[0] for row in self.db.execute("SELECT balance FROM accounts ORDER BY id")]

    def transfer(self, order):
        source, target, amount = order
        with self.db.transaction():
            old = self.balances()
            if old[source] < amount:
                return False
            for account, change in sorted([(source, -amount), (target, amount)]):
                new = old[account] + change
                self.db.execute("UPDATE accounts SET balance = %s WHERE id = %s", (new, account))
        return True


class Postgres(postgres.Transactions):
    isolation = "serializable"
    definite = (psycopg.errors.SerializationFailure,)

    def begin(self, nodes):
        with self.connect(nodes[0]) as db:
            db.execute("CREATE TABLE accounts (id int PRIMARY KEY, balance int)")
            db.cursor().executemany("INSERT INTO accounts VALUES (%s, %s)", enumerate(OPENING))

    def client(self, node):
        db = self.connect(node)
        db.execute(self.set_isolation.format(level=self.isolation.replace("-", " ")))
        return Teller(db)


class Bank(gong.Model):
    name = "accounts"
    initial = OPENING

    def step(self, state, action):
        after, result = list(state), list(state)
        if action.f == "transfer":
            source, target, amount = action.value
            result = state[source] >= amount
            if result:
                after[source] -= amount
                after[target] += amount
        return tuple(after) if action.output in (result, gong.UNKNOWN) else gong.ILLEGAL


def transfer(context):
    accounts = context.random.sample(range(len(OPENING)), 2)
    return Request("transfer", value=[*accounts, context.random.randint(1, 50)])


read = Request("balances")
test = gong.Test(
    system=Postgres,
    workload=gong.Workload(mix(transfer, repeat(read)), model=Bank(), final=read, name="accounts"),
    faults=["kill", "pause"],
    clients=4,
    rate=300,
    time_limit_s=10,
)
