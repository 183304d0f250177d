// A follower of zmq-raft 0.5.0 exits if one of its responses is lost with the connection.
//
// The peers are the package's own server. A relay in front of n3 resets the connection once. The
// exit status is 1 if the bug shows. This needs Node.js 14 and `npm install zmq-raft@0.5.0 debug@4`.
// As a control, pass --no-fault to keep the connection.

// Status 1 means that the bug is present, so any other failure exits with 2.
function fail(error) {
  console.error(error);
  process.exit(2);
}
process.on("uncaughtException", fail);

const { spawn } = require("child_process");
const { once } = require("events");
const fs = require("fs");
const net = require("net");
const os = require("os");
const raft = require("zmq-raft");

const FAULT = !process.argv.includes("--no-fault");
const directory = fs.mkdtempSync(`${os.tmpdir()}/zmq-raft-`);
const url = (port) => `tcp://127.0.0.1:${port}`;
const peers = [1, 2, 3].map((n) => ({ id: `n${n}`, url: url(14400 + n), pub: url(14410 + n) }));
const servers = [];

function start(id, ...options) {
  const data = { path: `${directory}/${id}` };
  const timeouts = { electionTimeoutMin: 2000, electionTimeoutMax: 3000 }; // for busy machines
  fs.writeFileSync(`${directory}/${id}.json`, JSON.stringify({ raft: { peers, data, ...timeouts } }));
  const command = [require.resolve("zmq-raft/bin/zmq-raft.js"), "-c", `${directory}/${id}.json`];
  const server = spawn(process.execPath, [...command, ...options, id]);
  servers.push(server);
  return server;
}

function relay(from, to) {
  let mustReset = FAULT;
  const serve = (caller) => {
    const callee = net.connect(to, "127.0.0.1");
    const close = () => [caller, callee].forEach((socket) => socket.destroy());
    let hasSentEntry = false;
    caller.on("error", close).on("close", close).pipe(callee);
    caller.on("data", (data) => (hasSentEntry = hasSentEntry || data.includes("an update")));
    callee.on("error", close).on("close", close);
    callee.on("data", (data) => {
      if (!(mustReset && hasSentEntry)) return caller.write(data);
      mustReset = false;
      close();
    });
  };
  net.createServer(serve).listen(from, "127.0.0.1");
}

// Returns the error with which n3 exits, or null if it keeps running for 15 seconds.
async function runFollower() {
  const server = start("n3", "--bind", url(14404));
  let log = "";
  server.stderr.on("data", (data) => (log += data));
  const hasExited = once(server, "close").then(() => log.match(/^Error: .*/m)?.[0] ?? log);
  return Promise.race([hasExited, new Promise((resolve) => setTimeout(resolve, 15000, null))]);
}

async function main() {
  relay(14403, 14404);
  start("n1");
  start("n2");
  const client = new raft.client.ZmqRaftClient({ peers: peers.slice(0, 2) });
  await client.requestUpdate(raft.utils.id.genIdent(), Buffer.from("an update"), 60000);
  const error = await runFollower();
  console.log(`First start: ${error ?? "n3 keeps running"}`);
  if (error !== null && !error.includes("refusing to truncate")) throw new Error(error);
  if (error) console.log(`Second start: ${(await runFollower()) ?? "n3 keeps running"}`);
  process.exit(error ? 1 : 0);
}

process.on("exit", () => {
  servers.forEach((server) => server.kill("SIGKILL"));
  fs.rmSync(directory, { recursive: true, maxRetries: 5 });
});
main().catch(fail);
