// A transaction over HTTP, in the form that `quorate txn` reads.
import { parseTransaction, resultAsJson } from '../../json/transaction-json.ts'
import { sendJson } from './answer.ts'
import type { Call } from './call.ts'
import { timeoutOf } from './call.ts'

/** Twice what a command may have: base64 and escapes take room. */
const BODY_BYTES_MAX = 2_097_152

/** `POST /v1/txn`: all steps or none. */
export async function transact({ kv, query, request, response, bodies }: Call): Promise<void> {
  query.allow('timeoutMs')
  const text = await bodies.readJson(request, response, BODY_BYTES_MAX)
  const result = await kv.transact(parseTransaction(text), { timeoutMs: timeoutOf(query) })
  sendJson(response, 200, resultAsJson(result))
}
