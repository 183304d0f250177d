// The connections that the API and the worker have in common.
import { Redis } from "ioredis";
import pg from "pg";

export const logError = (error) => console.error(error.message);
// Without keepalives, pg would wait forever for the response to a query whose connection has died.
export const db = new pg.Pool({ connectionString: process.env.DATABASE_URL, keepAlive: true }).on("error", logError);
export const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
connection.on("error", logError);
