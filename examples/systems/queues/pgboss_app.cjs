// A pg-boss worker that records each job in the transaction that completes it.
// A POST to /JOB enqueues a job.

const { createServer } = require("node:http");
const { setTimeout: sleep } = require("node:timers/promises");
const { PgBoss } = require("pg-boss");

async function main(url, host, port) {
  const boss = new PgBoss({
    connectionString: url,
    superviseIntervalSeconds: 10,
    monitorIntervalSeconds: 10,
  });
  boss.on("error", console.error);
  await boss.start();
  await boss.createQueue("jobs", { retryLimit: 100, expireInSeconds: 10 });

  const options = { transactional: true, batchSize: 3, pollingIntervalSeconds: 1 };
  await boss.work("jobs", options, async (jobs, transaction) => {
    await sleep(200);
    for (const { data } of jobs) {
      await transaction.executeSql("INSERT INTO done VALUES ($1)", [data.job]);
    }
  });

  createServer((request, response) => {
    boss.send("jobs", { job: Number(request.url.slice(1)) }).then(
      () => response.end(),
      (error) => response.writeHead(500).end(String(error)),
    );
  }).listen(port, host);
}

main(...process.argv.slice(2));
