// A service that stores notes in Redis, with ioredis. Each of its commands can safely be repeated.
const http = require("http");
const Redis = require("ioredis");

const redis = new Redis(process.env.REDIS_URL).on("error", (error) => console.error(error.message));

async function save(id) {
  const results = await redis.multi().set(`note:${id}`, `note ${id}`).sadd("notes", id).exec();
  const failed = results.find(([error]) => error);
  if (failed) throw failed[0];
}

async function handle(request, response) {
  const id = request.url.split("/").pop();
  try {
    const result = request.method === "PUT" ? await save(id) : await redis.get(`note:${id}`);
    response.end(JSON.stringify(result ?? null));
  } catch (error) {
    response.writeHead(500).end(error.message);
  }
}

http.createServer(handle).listen(process.env.PORT, process.env.HOST);
