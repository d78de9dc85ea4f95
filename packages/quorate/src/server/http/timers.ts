// The console's requests about the timers of a custom store, with the permissions of the signed-in user.
import type { StoreAdminAction } from '@quorate/cluster'
import { gatewayOf, parseTimerMessage, unknownStore } from '@quorate/cluster/internal'
import type {
  FailureAction,
  ResolvedPage,
  TimerAdmin,
  TimerPage,
  TimerRef,
} from '@quorate/cluster/internal'
import { storeNeeds } from '../stores/store-needs.ts'
import type { Call } from './call.ts'

const ROWS = 25
const RESOLVED_ROWS = 250
const TIMEOUT_MS = 4_000
const BODY_BYTES_MAX = 1_048_576

/** `GET /api/console/timers?store=NAME`. */
export async function listTimers(call: Call): Promise<TimerPage> {
  const [prefix, after, state] = ['prefix', 'start', 'state'].map((name) => parameter(call, name))
  const timers = await permitted(call, 'list-timers')
  return timers.list({ limit: ROWS, prefix, after, state }, TIMEOUT_MS)
}

/** `POST /api/timers/cancel?store=NAME`, with the `kind`, `shard`, `key` and `id` of a row. */
async function cancelTimer(call: Call): Promise<{ readonly existed: boolean }> {
  const body = await call.bodies.readJson(call.request, call.response, BODY_BYTES_MAX)
  const timers = await permitted(call, 'cancel-timer')
  return { existed: await timers.cancel(parseTimerMessage<TimerRef>(body), TIMEOUT_MS) }
}

/** `POST /api/timers/retry?store=NAME` and `…/dismiss`, with a filter. */
async function resolveFailures(call: Call, action: FailureAction): Promise<ResolvedPage> {
  const body = await call.bodies.readJson(call.request, call.response, BODY_BYTES_MAX)
  const timers = await permitted(call, 'cancel-timer', `${action}-failures`)
  return timers.resolve(
    action,
    { limit: RESOLVED_ROWS, ...parseTimerMessage<object>(body) },
    TIMEOUT_MS,
  )
}

type Route = (call: Call) => Promise<object>

/** The routes that change timers, by path. */
export const TIMER_CHANGES: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['/api/timers/cancel', cancelTimer],
  ['/api/timers/retry', (call) => resolveFailures(call, 'retry')],
  ['/api/timers/dismiss', (call) => resolveFailures(call, 'dismiss')],
])

async function permitted(
  call: Call,
  operation: StoreAdminAction['operation'],
  name: string = operation,
): Promise<TimerAdmin> {
  const { access, caller, stores, users } = call
  const store = parameter(call, 'store') ?? ''
  await users.confirm()
  const refusal = access.refusal(caller, `store-${name}`, storeNeeds({ operation, store }))
  if (refusal !== undefined) throw refusal
  if (!stores.has(store)) throw unknownStore('this host', store, [...stores.keys()])
  if (operation === 'cancel-timer' && access.isOn) access.allowed(caller, `store-${name}`, store)
  return gatewayOf(stores.get(store)).timers
}

function parameter({ query }: Call, name: string): string | undefined {
  return Buffer.from(query.bytes(name) ?? []).toString() || undefined
}
