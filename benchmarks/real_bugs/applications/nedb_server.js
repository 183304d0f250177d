// An HTTP server that keeps one NeDB document for each path: node nedb_server.js FILE HOST PORT

const http = require("node:http");
const { text } = require("node:stream/consumers");
const util = require("node:util");

// NeDB calls these functions, which Node.js no longer has.
Object.assign(util, { isDate: util.types.isDate, isRegExp: util.types.isRegExp, isArray: Array.isArray });
const Datastore = require("nedb");

const [filename, host, port] = process.argv.slice(2);
const db = new Datastore({ filename });

function serve(request, response, value) {
  const key = request.url;
  const respond = (error, body) => {
    if (error) throw error; // NeDB has already changed its memory, so the server must not go on
    response.end(body);
  };
  if (request.method === "GET") db.findOne({ key }, (error, found) => respond(error, found?.value ?? "null"));
  else db.update({ key }, { key, value }, { upsert: true }, (error) => respond(error, "null"));
}

db.loadDatabase((error) => {
  if (error) throw error;
  db.persistence.setAutocompactionInterval(5000);
  const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
    text(request).then((value) => serve(request, response, value), () => response.destroy());
  });
  server.listen(port, host);
});
