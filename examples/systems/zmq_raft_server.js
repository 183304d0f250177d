// A store of lists on zmq-raft, for zmq_raft_lists.py. It embeds one peer and the library's client,
// as the first scenario in the library's README does. Reads go through the log too.
const net = require("net");
const readline = require("readline");
const raft = require("zmq-raft");

const { id, host, port, peers } = JSON.parse(process.argv[2]);
const waiting = new Map(); // the function that receives the result, by request ID

class Lists extends raft.api.StateMachineBase {
  constructor() {
    super();
    this.lists = {};
    this[Symbol.for("setReady")]();
  }

  applyEntries(buffers, nextIndex, term, snapshot) {
    buffers.forEach((buffer, offset) => {
      const entry = raft.common.LogEntry.bufferToLogEntry(buffer, nextIndex + offset);
      if (!entry.isStateEntry) return;
      const [requestId, method, key, value] = JSON.parse(entry.readEntryData());
      if (method === "append") this.lists[key] = [...(this.lists[key] || []), value];
      waiting.get(requestId)?.(this.lists[key] || []);
    });
    return super.applyEntries(buffers, nextIndex, term, snapshot);
  }
}

async function execute(client, request) {
  const requestId = raft.utils.id.genIdent();
  const applied = new Promise((resolve) => waiting.set(requestId, resolve));
  try {
    await client.requestUpdate(requestId, Buffer.from(JSON.stringify([requestId, ...request])), 4000);
    return { result: request[0] === "read" ? await applied : null };
  } catch (error) {
    return { error: error.message };
  } finally {
    waiting.delete(requestId);
  }
}

function exit(error) {
  console.error(error);
  process.exit(1);
}

const options = { id, peers, data: { path: "raft" }, listeners: { error: exit } };
raft.server.builder.build({ ...options, factory: { state: () => new Lists() } }).then((peer) => {
  const client = new raft.client.ZmqRaftClient({ peers });
  const serve = (socket) => {
    socket.on("error", () => socket.destroy());
    readline.createInterface(socket).on("line", async (line) => {
      const request = JSON.parse(line);
      const response = request[0] === "leads" ? { result: peer.isLeader } : await execute(client, request);
      socket.write(JSON.stringify(response) + "\n");
    });
  };
  net.createServer(serve).listen(port, host);
}, exit);
