// A client program for redis_semaphore.py. Its arguments are the limit and the servers' addresses.
const readline = require("readline");
const { setTimeout: sleep } = require("timers/promises");
const Redis = require("ioredis");
const { RedlockMutex, RedlockSemaphore } = require("redis-semaphore");

const limit = Number(process.argv[2]);
// The Redlock algorithm asks for a short timeout, so that a dead server does not use up the lease.
const servers = process.argv.slice(3).map((address) => new Redis(address, { commandTimeout: 50 }));
servers.forEach((server) => server.on("error", (error) => console.error(error.message)));

// Holds a permit for much less than its lease of ten seconds, and returns when it was held.
async function hold(milliseconds) {
  await sleep(200 - (Date.now() % 200)); // the clients compete at the same moment, as scheduled jobs do
  const options = { acquireAttemptsLimit: 1 };
  const lock =
    limit === 1 ? new RedlockMutex(servers, "key", options) : new RedlockSemaphore(servers, "key", limit, options);
  if (!(await lock.tryAcquire())) return false;
  const start = Date.now();
  await sleep(milliseconds);
  const end = Date.now();
  await lock.release();
  return [start, end];
}

console.log(JSON.stringify({ methods: ["hold"] }));
readline
  .createInterface(process.stdin)
  .on("line", async (line) => {
    const { id, args } = JSON.parse(line);
    console.log(JSON.stringify({ id, result: await hold(...args) }));
  })
  .on("close", () => process.exit());
