// A transaction over HTTP, in the form that `quorate txn` reads.
import { parseTransaction, resultAsJson } from '../../json/transaction-json.ts'
import { sendJson } from './answer.ts'
import { bodyText } from './body.ts'
import type { Call } from './call.ts'
import { withinBudget } from './call.ts'

/** Twice what a command may have: base64 and escapes take room. */
const BODY_BYTES_MAX = 2_097_152

/** `POST /v1/txn`: all steps or none. */
export async function transact(call: Call): Promise<void> {
  const { kv, query, request, response, bodies } = call
  query.allow('timeoutMs')
  const json = await bodies.readJson(request, response, BODY_BYTES_MAX)
  const result = await withinBudget(call, json, (timeoutMs) =>
    kv.transact(parseTransaction(bodyText(json)), { timeoutMs }),
  )
  sendJson(response, 200, resultAsJson(result))
}
