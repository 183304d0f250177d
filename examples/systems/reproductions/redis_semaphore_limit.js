// A RedlockSemaphore of redis-semaphore 5.8.0 admits more holders than its limit.
//
// Each of three clients cannot reach one of three servers. The exit status is 1 if the bug shows.
// This needs `redis-server` and `npm install redis-semaphore@5.8.0 ioredis@6`.
// As a control, pass --no-fault to let every client reach every server.

// Status 1 means that the bug is present, so any other failure exits with 2.
function fail(error) {
  console.error(error);
  process.exit(2);
}
process.on("uncaughtException", fail);

const { spawn } = require("child_process");
const { once } = require("events");
const fs = require("fs");
const os = require("os");
const Redis = require("ioredis");
const { RedlockSemaphore } = require("redis-semaphore");

const FAULT = !process.argv.includes("--no-fault");
const LIMIT = 2;

async function main(directory) {
  const paths = [1, 2, 3].map((number) => `${directory}/${number}.socket`);
  for (const path of paths) {
    const server = spawn("redis-server", ["--port", "0", "--unixsocket", path, "--save", ""]);
    process.on("exit", () => server.kill("SIGKILL"));
    server.on("exit", () => fail(new Error("redis-server has exited")));
    while (!/ready to accept/i.test(await once(server.stdout, "data")));
  }
  let holders = 0;
  for (const unreachable of [0, 1, 2]) {
    const connections = paths.map((path) => new Redis(path));
    await Promise.all(connections.map((connection) => connection.ping()));
    if (FAULT) connections[unreachable].disconnect();
    const semaphore = new RedlockSemaphore(connections, "key", LIMIT, { acquireTimeout: 500 });
    holders += await semaphore.tryAcquire();
  }
  console.log(`The limit is ${LIMIT}, and ${holders} clients hold the semaphore.`);
  process.exit(holders > LIMIT ? 1 : 0);
}

const directory = fs.mkdtempSync(`${os.tmpdir()}/semaphore-`);
process.on("exit", () => fs.rmSync(directory, { recursive: true }));
main(directory).catch(fail);
