// A wallet's worker. It credits the deposits in the queue.
import { Worker } from "bullmq";
import { connection, db, logError } from "./connections.js";

async function credit({ data: { id } }) {
  if (process.env.BUG === "stalled-job") {
    // This survives a retry, but relies on the job's lock to keep other workers out.
    const { rowCount } = await db.query("SELECT 1 FROM credits WHERE deposit_id = $1", [id]);
    if (rowCount === 0) await db.query("INSERT INTO credits (deposit_id) VALUES ($1)", [id]);
    return;
  }
  await db.query("INSERT INTO credits VALUES ($1, $2) ON CONFLICT DO NOTHING", [id, `deposit-${id}`]);
}

// By default, BullMQ gives a job up when it has stalled twice.
new Worker("deposits", credit, { connection, maxStalledCount: 1000 }).on("error", logError);
