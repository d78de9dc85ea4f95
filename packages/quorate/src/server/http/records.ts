// The console's requests about the records of a custom store, with the permissions of the signed-in user.
import type { StoreAction, StoreRecordAction } from '@quorate/cluster'
import {
  RECORD_REQUEST_BYTES_MAX,
  gatewayOf,
  parseRecordRequest,
  recordActionOf,
  unknownStore,
} from '@quorate/cluster/internal'
import { auditedRecords, storeNeeds } from '../stores/store-needs.ts'
import { withinBudget } from './call.ts'
import type { Call } from './call.ts'

const ROWS = 25
const TIMEOUT_MS = 4_000

/** `GET /api/console/records?store=NAME`. It lists only keys, so it needs no `admin`, and is not audited. */
export async function listRecords(
  call: Call,
): Promise<{ readonly rows: readonly { key: string }[]; readonly next?: string | undefined }> {
  const [store = '', prefix, after] = ['store', 'prefix', 'start'].map((name) => text(call, name))
  const client = (await permitted(call, { operation: 'query', store })).clientOf(call.caller?.user)
  const { keys, next } = await client.keys({ prefix, after, limit: ROWS, timeoutMs: TIMEOUT_MS })
  return { rows: keys.map((key) => ({ key })), next }
}

/** `POST /api/records?store=NAME`, with a `RecordRequest`. */
export async function accessRecords(call: Call): Promise<object> {
  const body = await call.bodies.readJson(call.request, call.response, RECORD_REQUEST_BYTES_MAX)
  return withinBudget(call, body, async (timeoutMs) => {
    const request = parseRecordRequest(body)
    const action = recordActionOf(text(call, 'store') ?? '', request)
    const { records } = await permitted(call, action)
    call.access.allowed(call.caller, `store-${action.operation}`, auditedRecords(action))
    return records(request, timeoutMs)
  })
}

async function permitted(
  { access, caller, stores, users }: Call,
  action: StoreAction | StoreRecordAction,
): Promise<ReturnType<typeof gatewayOf>> {
  await users.confirm()
  const refusal = access.refusal(caller, `store-${action.operation}`, storeNeeds(action))
  if (refusal !== undefined) throw refusal
  if (!stores.has(action.store)) throw unknownStore('this host', action.store, [...stores.keys()])
  return gatewayOf(stores.get(action.store))
}

function text({ query }: Call, name: string): string | undefined {
  const bytes = query.bytes(name)
  return bytes && Buffer.from(bytes).toString()
}
