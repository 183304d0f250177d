// A gong client for a server that handles GET /key and PUT /key. Its argument is HOST:PORT.
import { createInterface } from "node:readline";

const url = (key) => `http://${process.argv[2]}/${encodeURIComponent(key)}`;
const send = (message) => console.log(JSON.stringify(message));

const methods = {
  async get(key) {
    const response = await fetch(url(key));
    if (response.status === 404) return null;
    if (!response.ok) throw new Error(`status ${response.status}`);
    return response.json();
  },
  async put(key, value) {
    const response = await fetch(url(key), { method: "PUT", body: JSON.stringify(value) });
    if (!response.ok) throw new Error(`status ${response.status}`);
    return null;
  },
};

send({ methods: Object.keys(methods) });
for await (const line of createInterface({ input: process.stdin })) {
  const { id, f, args } = JSON.parse(line);
  try {
    send({ id, result: await methods[f](...args) });
  } catch (error) {
    const cause = error.cause ?? error;
    // A failed fetch is a TypeError too, but it has a cause.
    if (cause instanceof ReferenceError || cause instanceof TypeError) send({ id, error: cause.stack, bug: true });
    else send({ id, error: String(cause), definite: cause.code === "ECONNREFUSED" });
  }
}
