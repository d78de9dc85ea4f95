// Transactions as etcd has them. It compares and writes each key once; what it cannot do, such as to increment,
// is worked out here from values that are compared again when they are written.
import { isQuorateError } from '@quorate/core'
import { applyTransaction, foundKey } from '@quorate/kv/engine'
import type {
  Comparison,
  EngineCall,
  EngineResult,
  EngineWrite,
  FoundValue,
  Op,
  OpResult,
  RangeCheck,
  TransactionBody,
} from '@quorate/kv/engine'
import type { CallTime } from './call-time.ts'
import { CallFailure } from './channel.ts'
import type { Client } from './client.ts'
import { Gate } from './gate.ts'
import type { Keys } from './keys.ts'
import { Leases } from './leases.ts'
import type { KeyTtl } from './leases.ts'
import { relations, targets } from './messages.ts'
import type {
  Compare,
  KeyValue,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from './messages.ts'
import { GRANT, TXN } from './methods.ts'

/** etcd's default for `--max-request-bytes`, less what a request adds to its keys and values. */
export const REQUEST_BYTES_MAX: number = 1_572_864 - 65_536
/** Stands for the version of what a transaction writes until it is known. */
const OWN_VERSION = Number.MAX_SAFE_INTEGER
/** After so many conflicts in a row, an attempt waits first. */
const CONFLICTS_AT_ONCE = 3

/** Runs transactions. */
export class Transactions {
  readonly #client: Client
  readonly #keys: Keys
  /** Callers of this process that change the same key take turns, so that they do not get in each other's way. */
  readonly #turns = new Map<string, { readonly gate: Gate; users: number }>()
  /** Whether etcd has reported its quota exceeded, and granted no lease since. */
  #mayBeFull = false

  constructor(client: Client, keys: Keys) {
    this.#client = client
    this.#keys = keys
  }

  run(body: TransactionBody, call: EngineCall): Promise<EngineResult> {
    const isDirect =
      isWrittenOnce(body.success) &&
      isWrittenOnce(body.failure) &&
      !isTooLargeToNest(body) &&
      !body.comparisons.some((one) => one.on === 'value' && one.integer === true)
    return this.#client.within(call, (time) =>
      isDirect ? this.#direct(body, time) : this.#inTurn(body, time),
    )
  }

  /** By one request. */
  async #direct(body: TransactionBody, time: CallTime): Promise<EngineResult> {
    const ttls = this.#ttlsOf([...body.success, ...body.failure])
    const response = await this.#write(ttls, time, (leases) => ({
      compare: [
        ...body.comparisons.map((comparison) => this.#compare(comparison)),
        ...this.#rangesUnchanged(body),
      ],
      success: body.success.map((op) => this.#op(op, leases)),
      failure: body.failure.map((op) => this.#op(op, leases)),
    }))
    const { succeeded, responses, header } = response
    const ran = succeeded ? body.success : body.failure
    const results = ran.map((op, at) => resultOf(op, responses[at] as ResponseOp))
    return { revision: header?.revision ?? 0, succeeded, results }
  }

  async #inTurn(body: TransactionBody, time: CallTime): Promise<EngineResult> {
    const name = foundKey(
      (body.success[0] ?? body.failure[0] ?? (body.comparisons[0] as Comparison)).key,
    )
    const turn = this.#turns.get(name) ?? { gate: new Gate(1), users: 0 }
    this.#turns.set(name, turn)
    turn.users++
    try {
      return await turn.gate.run(time.signal, () => this.#compared(body, time))
    } finally {
      if (--turn.users === 0) this.#turns.delete(name)
    }
  }

  /** Reads, works out the result, and writes it where nothing has changed meanwhile; repeats that otherwise. */
  async #compared(body: TransactionBody, time: CallTime): Promise<EngineResult> {
    const all = [...body.comparisons, ...body.success, ...body.failure].map(({ key }) => key)
    const keys = [...new Map(all.map((key) => [foundKey(key), key])).values()]
    const read = keys.map((key) => ({ range: { key: this.#keys.full(key) } }))
    let now = await this.#client.call(TXN, { success: read }, time)
    for (let conflicts = 0; ; conflicts++) {
      const found = new Map<string, FoundValue>()
      for (const [at, key] of keys.entries()) {
        const entry = now.responses[at]?.range?.entries[0]
        if (entry !== undefined)
          found.set(foundKey(key), { ...foundOf(entry), ttlMs: ttlOf(entry) })
      }
      const { succeeded, results, writes } = applyTransaction(body, found, OWN_VERSION)
      if (writes.length === 0) return { revision: now.header?.revision ?? 0, succeeded, results }
      const response = await this.#write(this.#ttlsOf(writes), time, (leases) => ({
        compare: [
          ...keys.map((key, at) =>
            this.#compare({ on: 'version', key, relation: '=', version: versionAt(now, at) }),
          ),
          ...this.#rangesUnchanged(body),
        ],
        success: writes.map((write) => this.#written(write, leases)),
        failure: read,
      }))
      const revision = response.header?.revision ?? 0
      if (response.succeeded) {
        return { revision, succeeded, results: results.map((result) => dated(result, revision)) }
      }
      // If no key has changed, a range has. Only `atomically` has ranges, and it has no failure branch.
      if (keys.every((_, at) => versionAt(response, at) === versionAt(now, at)) && body.ranges)
        return { revision, succeeded: false, results: [] }
      now = response
      if (conflicts >= CONFLICTS_AT_ONCE) await time.pause(Math.min(conflicts, 20))
      if (time.signal.aborted) {
        const message = 'every attempt conflicted with a concurrent write'
        throw new CallFailure(10, message, false)
      }
    }
  }

  /** Sends a transaction with the leases that its branches need, and revokes those left without keys. */
  async #write(
    ttls: readonly KeyTtl[],
    time: CallTime,
    request: (leases: Leases) => TxnRequest,
  ): Promise<TxnResponse> {
    for (;;) {
      const leases = new Leases(this.#client)
      try {
        await leases.grant(ttls, time)
        const transaction = request(leases)
        const response = await this.#send(transaction, time)
        leases.settle(transaction, response)
        return response
      } catch (error) {
        // Where the outcome is unknown, a key may have the lease.
        if (isQuorateError(error, 'OUTCOME_UNKNOWN')) throw error
        leases.discard()
        // A lease has ended before it was used: the request was refused as a whole.
        if (!isQuorateError(error, 'SESSION_EXPIRED')) throw error
      }
    }
  }

  async #send(transaction: TxnRequest, time: CallTime): Promise<TxnResponse> {
    const ops = [...transaction.success, ...transaction.failure]
    // What only reads is safe to repeat.
    const writes = ops.filter(({ range }) => range === undefined)
    if (this.#mayBeFull && writes.some((op) => op.delete === undefined)) {
      // A full etcd refuses leases too: the write then fails with a definite NO_SPACE, unsent.
      await this.#client.call(GRANT, { ttl: 1 }, time)
      this.#mayBeFull = false
    }
    try {
      return await this.#client.call(TXN, transaction, time, { write: writes.length > 0 })
    } catch (error) {
      if (isQuorateError(error) && isQuorateError(error.cause, 'NO_SPACE')) this.#mayBeFull = true
      throw error
    }
  }

  #ttlsOf(writes: readonly (Op | EngineWrite)[]): readonly KeyTtl[] {
    return writes.flatMap((write) =>
      'ttlMs' in write && typeof write.ttlMs === 'number'
        ? [{ key: this.#keys.full(write.key), ttlMs: write.ttlMs }]
        : [],
    )
  }

  #compare(comparison: Comparison): Partial<Compare> {
    const key = this.#keys.full(comparison.key)
    const relation = relations[comparison.relation]
    if (comparison.on === 'value') {
      return { key, relation, target: targets.value, value: comparison.value }
    }
    return { key, relation, target: targets.modified, modified: comparison.version }
  }

  #rangesUnchanged({ ranges = [] }: TransactionBody): Partial<Compare>[] {
    return joined(ranges).flatMap((range) => this.#unchanged(range))
  }

  /** Detects inserts and updates. Deletes fail the comparisons of the scanned keys. */
  #unchanged({ start, end, revision }: RangeCheck): Partial<Compare>[] {
    const range = this.#keys.range(start, end)
    if (range === undefined) return []
    return [
      { ...range, relation: relations['<'], target: targets.modified, modified: revision + 1 },
    ]
  }

  #op(op: Op, leases: Leases): Partial<RequestOp> {
    const key = this.#keys.full(op.key)
    switch (op.type) {
      case 'put':
        return { put: { key, value: op.value, ...leases.of(op.ttlMs) } }
      case 'delete':
        return { delete: { key, before: true } }
      case 'get':
        return { range: { key } }
      case 'rewrite':
        return whereThere(
          key,
          { key, value: op.value, ignoreLease: true },
          { key, value: op.value },
        )
      case 'touch':
        return whereThere(key, { key, ignoreValue: true, ...leases.of(op.ttlMs) })
      case 'increment':
        throw new TypeError('etcd cannot increment')
    }
  }

  #written({ key: own, value, ttlMs }: EngineWrite, leases: Leases): Partial<RequestOp> {
    const key = this.#keys.full(own)
    if (value === undefined) return { delete: { key, before: true } }
    if (ttlMs === 'keep') return { put: { key, value, ignoreLease: true } }
    return { put: { key, value, ...leases.of(ttlMs) } }
  }
}

/** A value as the store has it. */
export function foundOf({ modified, value }: KeyValue): FoundValue {
  return { version: modified, value }
}

/** The version that a read of a transaction found; 0 for an absent key. */
function versionAt({ responses }: TxnResponse, at: number): number {
  return responses[at]?.range?.entries[0]?.modified ?? 0
}

/** Whether no operation needs what another of them has written, nor an increment. */
function isWrittenOnce(ops: readonly Op[]): boolean {
  const written = new Set<string>()
  return ops.every((op) => {
    if (op.type === 'get') return true
    const key = foundKey(op.key)
    if (op.type === 'increment' || written.has(key)) return false
    written.add(key)
    return true
  })
}

/** Whether puts that keep a TTL overfill a direct request, which has their values twice and their keys three times. */
function isTooLargeToNest({ success, failure }: TransactionBody): boolean {
  const ops = [...success, ...failure]
  if (!ops.some(({ type }) => type === 'rewrite')) return false
  let bytes = 0
  for (const op of ops) {
    const copies = op.type === 'rewrite' ? 2 : 1
    bytes += 3 * op.key.length + ('value' in op ? copies * op.value.length : 0)
  }
  return bytes > REQUEST_BYTES_MAX
}

/** Joins the pages of each scan, whose sizes vary, so that a scan counts once against `--max-txn-ops`. */
function joined(pages: readonly RangeCheck[]): RangeCheck[] {
  const ranges: RangeCheck[] = []
  for (const page of pages.toSorted((a, b) => Buffer.compare(a.start, b.start))) {
    const last = ranges.at(-1)
    if (
      last?.revision === page.revision &&
      last.end.length > 0 &&
      Buffer.compare(last.end, page.start) === 0
    ) {
      ranges[ranges.length - 1] = { ...last, end: page.end, count: last.count + page.count }
    } else ranges.push(page)
  }
  return ranges
}

/** A put for a key that is there, and another one, or none, for one that is not. */
function whereThere(
  key: Uint8Array,
  there: RequestOp['put'],
  absent?: RequestOp['put'],
): Partial<RequestOp> {
  return {
    transaction: {
      compare: [{ key, relation: relations['>'], target: targets.modified, modified: 0 }],
      success: [{ put: there }],
      failure: absent === undefined ? [] : [{ put: absent }],
    },
  }
}

function resultOf(op: Op, response: ResponseOp): OpResult {
  switch (op.type) {
    case 'put':
    case 'rewrite':
      return { type: 'put' }
    case 'delete':
      return { type: 'delete', existed: (response.delete?.deleted ?? 0) > 0 }
    case 'touch':
      return { type: 'touch', existed: response.transaction?.succeeded === true }
    default: {
      const entry = response.range?.entries[0]
      return { type: 'get', found: entry && foundOf(entry) }
    }
  }
}

/** A result whose version is known now. */
function dated(result: OpResult, version: number): OpResult {
  if (result.type !== 'get' || result.found?.version !== OWN_VERSION) return result
  return { type: 'get', found: { ...result.found, version } }
}

/** Whether a key has a lifetime is all that matters here. */
function ttlOf({ lease }: KeyValue): number {
  return lease === 0n ? 0 : 1
}
