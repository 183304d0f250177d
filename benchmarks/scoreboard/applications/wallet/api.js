// A wallet's API. It queues deposits for the worker, and redeems each voucher once.
import { Queue } from "bullmq";
import express from "express";
import { connection, db, logError } from "./connections.js";

const defaultJobOptions = { attempts: 1000, backoff: 2000, removeOnComplete: true };
const deposits = new Queue("deposits", { connection, defaultJobOptions }).on("error", logError);

// Marks the voucher as used and records the redemption, in one statement.
function useVoucher(code, condition) {
  return db.query(
    `WITH voucher AS (UPDATE vouchers SET used = true WHERE code = $1 AND ${condition} RETURNING code)
     INSERT INTO redemptions SELECT code FROM voucher`,
    [code],
  );
}

async function redeem(code) {
  if (process.env.BUG === "check-then-act") {
    const { rows } = await db.query("SELECT used FROM vouchers WHERE code = $1", [code]);
    return !rows[0].used && (await useVoucher(code, "true")).rowCount === 1;
  }
  return (await useVoucher(code, "NOT used")).rowCount === 1;
}

const app = express().use(express.json());

app.post("/deposits", async (request, response) => {
  await deposits.add("deposit", { id: request.body.id });
  response.sendStatus(202);
});

app.post("/vouchers/:code/redeem", async (request, response) => {
  response.sendStatus((await redeem(request.params.code)) ? 200 : 410);
});

app.listen(process.env.PORT, process.env.HOST);
