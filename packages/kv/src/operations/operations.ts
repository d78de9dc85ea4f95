// The operations of a store, on top of a router: what a caller passes is checked and becomes
// transactions and queries of single shards.
import { DEFAULT_TIMEOUT_MS, KeysMovedError } from '@quorate/cluster/internal'
import { QuorateError, abortError, flatKey, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { ActiveCalls, checkOptionNames } from '@quorate/core/internal'
import type { OptionNames } from '@quorate/core/internal'
import { keyBytes, rawKey, shownKey } from '../key.ts'
import type {
  BatchOptions,
  CompareAndSetResult,
  Expected,
  KvEntry,
  KvStatus,
  ReadOptions,
  ScanOptions,
  Transaction,
  TransactionResult,
} from '../kv.ts'
import type {
  CountOptions,
  DeleteRangeOptions,
  IncrementOptions,
  KvPutOptions,
  KvPutResult,
  KvWatchOptions,
  KvWriteResult,
  StepTransaction,
  StepTransactionResult,
  TakeOptions,
  TouchOptions,
  TransactionStep,
  TransactionStepResult,
  WriteOptions,
  WriteStep,
} from '../kv-store.ts'
import type { KeysOnlyScanOptions, KvPage, KvWatch, ListedResult, PageOptions } from '../kv-view.ts'
import type { Op, TransactionBody } from '../machine/command.ts'
import type { FoundEntry } from '../machine/query.ts'
import type { FoundValue, OpResult } from '../machine/result.ts'
import type { DoneResult, Router } from '../routing/router.ts'
import type { SessionCallOptions } from '../routing/session.ts'
import type { KvKey } from '../tuple.ts'
import { isUncertain } from '../uncertain.ts'
import {
  ATOMICALLY,
  BACKUP,
  BATCH,
  CALL,
  COUNT,
  DELETE,
  DELETE_RANGE,
  INCREMENT,
  KV_PUT,
  checkCallOptions,
  checkCondition,
  checkExpected,
  checkList,
  checkObject,
  checkStep,
  PAGE,
  PUT,
  READ,
  RESTORE,
  SCAN,
  TOUCH,
  TRANSACT,
} from './call-options.ts'
import { backUp } from '../backup/backup.ts'
import { restoreInto } from '../backup/restore.ts'
import type {
  BackupOptions,
  BackupOrigin,
  BackupProgress,
  BackupSource,
  KvBackups,
  RestoreOptions,
} from '../backup/backup.ts'
import { trackWrites } from './absent-keys.ts'
import { unlessBlobMetadata } from '../routing/blob-metadata.ts'
import { rangeOf } from './bounds.ts'
import { deleteKeys } from './many-keys.ts'
import { answeredEntry, entryOf, plainValues, relativeKey, storedKey } from './entry.ts'
import type { ValueFormat } from './entry.ts'
import {
  byShard,
  retryIfKeysMoved,
  retryMoved,
  shardOf,
  unlessMoved,
} from '../routing/moved-keys.ts'
import { readPage } from './page.ts'
import { readKeys, readType } from './read-keys.ts'
import { transactReadOnly } from './read-only.ts'
import { countRange, readRange } from './read-range.ts'
import { hasSplitTag, readAtomically } from './split-tags.ts'
import { afterWatchStarts } from './starting-watches.ts'
import { comparisonsOf, conditionOf, countingBody, opOf } from './steps.ts'
import { watchShards } from './watch.ts'
import type {
  AtomicallyOptions,
  KvCondition,
  KvTransaction,
  TransactOptions,
} from '../kv-transaction.ts'
import { transactAcrossShards } from '../transactions/across-shards.ts'
import type { TransactOutcome } from '../transactions/across-shards.ts'
import { bypassingWritesOf } from '../transactions/bypassing-writes.ts'
import { checkPartSize } from '../transactions/parts.ts'
import { runAtomically } from './atomically.ts'

/** What operations work with. */
export interface OperationsContext {
  /** Sends requests to shards. */
  readonly router: Router
  readonly origin: BackupOrigin
  /** Requests the status of the store. */
  status(options: CallOptions): Promise<KvStatus>
  /** A name that was never used. */
  newName(): string
  /** Whether transaction IDs must be unguessable. Otherwise they follow the seed, so that simulations repeat. */
  hasSecretIds?(): boolean
  /** Most bytes of one command. */
  readonly commandBytesMax: number
  /** Most bytes of one value. Default `kvLimits.valueBytesMax`. */
  readonly valueBytesMax?: number | undefined
  /** Most writes of a batch that go to a shard together, unless the batch is atomic. Default: all. */
  readonly partOpsMax?: number | undefined
  /** Counts calls for a store that finishes them when it closes. */
  readonly calls?: ActiveCalls | undefined
  /** The sessions of batches. Default: those of the router. */
  readonly sessions?: SessionCallOptions['sessions']
}

type Found = { readonly found: readonly (FoundValue | undefined)[] }

const TRANSACTION: OptionNames<StepTransaction> = { if: true, do: true, else: true }

/** The key-value calls of a store or view. */
export class Operations<In, Out> implements KvBackups {
  readonly #context: OperationsContext
  readonly #calls: ActiveCalls
  readonly #format: ValueFormat<In, Out>

  constructor(context: OperationsContext, format: ValueFormat<In, Out>) {
    this.#context = context
    this.#calls = context.calls ?? new ActiveCalls()
    this.#format = {
      ...format,
      store: context.router.routes,
      toBytes: (value, _, isExact) => format.toBytes(value, context.valueBytesMax, isExact),
    }
  }

  async put(key: KvKey, value: In, options: KvPutOptions = {}): Promise<KvPutResult<Out>> {
    checkCallOptions('put', options, KV_PUT)
    const op = this.#op({ type: 'put', key, value, ttlMs: options.ttlMs })
    if (options.previous !== true) {
      const { revision } = await this.#write(op.key, plain([op]), options, 'put')
      return { version: revision }
    }
    const result = await this.#write(
      op.key,
      plain([{ type: 'get', key: op.key }, op]),
      options,
      'put',
    )
    return { version: result.revision, previous: this.#previousEntry(op.key, result) }
  }

  async get(key: KvKey, options: ReadOptions = {}): Promise<KvEntry<Out> | undefined> {
    checkCallOptions('get', options, READ)
    const bytes = storedKey(this.#format, key)
    const { router } = this.#context
    const query = { type: readType(options), keys: [bytes] } as const
    const attempt = (left: ReadOptions): Promise<Found> =>
      afterWatchStarts(router, query.keys, left, (within) =>
        router.query(shardOf(router, bytes), query, within, 'get'),
      )
    const sinceMs = router.clock.now()
    let answer: Found
    this.#calls.check()
    this.#calls.enter()
    // The promise of `retryIfKeysMoved` would add a tenth to a get that a hash shard of this host serves.
    try {
      answer = await (router.ranged
        ? retryIfKeysMoved(router, options, 'get', attempt)
        : attempt(options))
    } catch (error) {
      if (!(error instanceof KeysMovedError)) throw error
      answer = await retryMoved(router, options, 'get', attempt, sinceMs)
    } finally {
      this.#calls.leave()
    }
    const [found] = answer.found
    return found && entryOf(this.#format, bytes, found)
  }

  async getMany(
    keys: readonly KvKey[],
    options: ReadOptions = {},
  ): Promise<readonly (KvEntry<Out> | undefined)[]> {
    checkList('what getMany asks for', keys)
    checkCallOptions('getMany', options, READ)
    const bytes = keys.map((key) => storedKey(this.#format, key))
    const { ranged } = this.#context.router
    return this.#calls.run(() =>
      ranged ? this.#readRanges(bytes, options) : this.#readByShard(bytes, options),
    )
  }

  /** Reads keys of sorted ranges, in a transaction if a split has separated keys of one tag. */
  async #readRanges(
    bytes: readonly Uint8Array[],
    options: ReadOptions,
  ): Promise<readonly (KvEntry<Out> | undefined)[]> {
    const { clock } = this.#context.router
    const deadline = clock.now() + (options.timeoutMs ?? DEFAULT_TIMEOUT_MS)
    const shards: ShardId[] = []
    const entries = await this.#readByShard(bytes, options, shards)
    if (!hasSplitTag(bytes, shards, options)) return entries
    const left = { ...options, timeoutMs: Math.max(1, deadline - clock.now()) }
    const relative = bytes.map((key) => relativeKey(this.#format, key))
    return (await readAtomically<Out>(this.#nested(), relative, left)) ?? entries
  }

  /** Reads each shard's keys at one point in time, and records the shard of each key in `shards`. */
  async #readByShard(
    bytes: readonly Uint8Array[],
    options: ReadOptions,
    shards?: ShardId[],
  ): Promise<readonly (KvEntry<Out> | undefined)[]> {
    const entries = new Map<Uint8Array, KvEntry<Out>>()
    const { commandBytesMax: requestBytesMax } = this.#context
    const router = this.#snapshotRouter()
    const found = (key: Uint8Array, value: FoundValue | undefined): void => {
      if (value !== undefined) entries.set(key, entryOf(this.#format, key, value))
      // A split can make this a second read of the key. Discard what the first read found.
      else entries.delete(key)
    }
    let left: readonly number[] = [...bytes.keys()]
    await retryIfKeysMoved(router, options, 'getMany', async (within) => {
      const groups = [...byShard(router, left, bytes)]
      const moved = await Promise.all(
        groups.map(([shard, part]) => {
          if (shards) for (const member of part) shards[member] = shard
          const reader = { router, shard, options: within, requestBytesMax, found }
          const asked = part.map((member) => bytes[member] as Uint8Array)
          return unlessMoved(readKeys(reader, asked), part)
        }),
      )
      left = moved.flat()
      if (left.length > 0) throw new KeysMovedError()
    })
    return bytes.map((key) => entries.get(key))
  }

  delete(key: KvKey, options?: CallOptions): Promise<boolean>
  delete(key: KvKey, options: TakeOptions): Promise<KvEntry<Out> | undefined>
  async delete(
    key: KvKey,
    options: CallOptions & Partial<TakeOptions> = {},
  ): Promise<boolean | KvEntry<Out> | undefined> {
    checkCallOptions('delete', options, DELETE)
    const op = this.#op({ type: 'delete', key })
    if (options.previous !== true) {
      const result = await this.#write(op.key, plain([op]), options, 'delete')
      return resultOf(result, 'delete').existed
    }
    const body = plain([{ type: 'get', key: op.key }, op])
    return this.#previousEntry(op.key, await this.#write(op.key, body, options, 'delete'))
  }

  /** Decodes the previous value that a put or delete has returned. See {@link unreadable}. */
  #previousEntry(key: Uint8Array, result: DoneResult): KvEntry<Out> | undefined {
    const { found } = resultOf(result, 'get')
    try {
      return found && answeredEntry(this.#format, key, found)
    } catch (cause) {
      throw unreadable(cause, { version: result.revision })
    }
  }

  async compareAndSet(
    key: KvKey,
    expected: Expected<In>,
    value: In | undefined,
    options: WriteOptions = {},
  ): Promise<CompareAndSetResult<Out>> {
    checkExpected(expected)
    checkCallOptions('compareAndSet', options, PUT)
    const op =
      value === undefined
        ? this.#op({ type: 'delete', key })
        : this.#op({ type: 'put', key, value, ttlMs: options.ttlMs })
    const comparisons = comparisonsOf(this.#format, conditionOf(key, expected))
    const body = { comparisons, success: [op], failure: [{ type: 'get', key: op.key }] } as const
    const result = await this.#write(op.key, body, options, 'compareAndSet')
    if (result.succeeded) return { swapped: true, version: result.revision }
    const { found } = resultOf(result, 'get')
    const current = found && answeredEntry(this.#format, op.key, found)
    return { swapped: false, current }
  }

  async batch(
    ops: readonly WriteStep<In, KvKey>[],
    options: BatchOptions = {},
  ): Promise<readonly KvWriteResult[]> {
    checkList('a batch', ops)
    checkCallOptions('batch', options, BATCH)
    ops.forEach(checkStep)
    // The caller may reuse its list as soon as the call has returned.
    const steps = ops.map((op) => this.#op(op))
    const results: (KvWriteResult | QuorateError)[] = Array.from({ length: steps.length })
    const { router } = this.#context
    const keys = steps.map(({ key }) => key)
    let left: readonly number[] = [...steps.keys()]
    const write = async (within: CallOptions): Promise<void> => {
      const groups = byShard(router, left, keys)
      if (options.atomic === true && groups.size > 1) {
        const done = await transactAcrossShards(this.#context, plain(steps), within)
        for (const [at, result] of done.results.entries())
          results[at] = writeResult(done.versions?.[at] ?? done.revision, result)
        return
      }
      const { partOpsMax = steps.length } = this.#context
      const size = options.atomic === true ? steps.length : partOpsMax
      const shards = [...groups].map(([shard, whole]) => {
        const parts = inParts(whole, size).map((part) => {
          const body = plain(part.map((member) => steps[member] as Op))
          this.#checkSize(body)
          return { part, body }
        })
        return { shard, whole, parts }
      })
      const moved = await Promise.all(
        shards.map(({ shard, whole, parts }) =>
          unlessMoved(this.#writeParts(shard, parts, results, within), whole),
        ),
      )
      left = moved.flat()
      if (left.length > 0) throw new KeysMovedError()
    }
    await this.#runWrite(keys, options, 'batch', write).catch((error: unknown) => {
      // Some shards have already responded. Report the error per item, so that the caller can tell
      // which writes were applied.
      if (!(error instanceof QuorateError) || left.length === steps.length) throw error
      for (const member of left) results[member] = error
    })
    const failure = results.find((result) => result instanceof QuorateError)
    if (failure === undefined) return results as KvWriteResult[]
    const { code, message, retryable, details } = failure
    throw new QuorateError(code, message, {
      cause: failure,
      retryable,
      details: { ...details, results },
    })
  }

  /** Writes the items of one shard in their order, up to the first part that fails. */
  async #writeParts(
    shard: ShardId,
    parts: readonly { readonly part: readonly number[]; readonly body: TransactionBody }[],
    results: (KvWriteResult | QuorateError)[],
    options: CallOptions,
  ): Promise<void> {
    for (const [at, { part, body }] of parts.entries()) {
      await this.#writePart(shard, part, body, results, options)
      const cause = results[part[0] as number]
      if (!(cause instanceof QuorateError)) continue
      // The failed part may still be applied, or the caller may retry it. Either would overwrite
      // later writes of the same keys, so those are not sent. Their outcome is thus certain, even
      // if that of the failed part is not.
      const message = 'the write was not sent: an earlier part of the batch got no answer'
      const unsent = isUncertain(cause)
        ? new QuorateError('UNAVAILABLE', message, { cause, retryable: true })
        : cause
      for (const later of parts.slice(at + 1)) for (const item of later.part) results[item] = unsent
      return
    }
  }

  /**
   * Writes some items of one shard, and stores their outcome in `results`, unless their keys have
   * moved.
   */
  async #writePart(
    shard: ShardId,
    part: readonly number[],
    body: TransactionBody,
    results: (KvWriteResult | QuorateError)[],
    options: CallOptions,
  ): Promise<void> {
    const { router, sessions } = this.#context
    try {
      const { revision: version, results: done } = await router.transact(
        shard,
        body,
        sessions === undefined ? options : { ...options, sessions },
        'batch',
      )
      for (const [at, member] of part.entries()) results[member] = writeResult(version, done[at])
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error
      for (const member of part) results[member] = error
    }
  }

  async atomically<T>(
    run: (tx: KvTransaction<In, Out>) => T | Promise<T>,
    options: AtomicallyOptions = {},
  ): Promise<T> {
    checkCallOptions('atomically', options, ATOMICALLY)
    return this.#calls.run(() => runAtomically(this.#context, this.#format, run, options))
  }

  transact<Do extends readonly TransactionStep<In, KvKey>[]>(
    transaction: Transaction<In, TransactionStep<In, KvKey>, KvCondition<In, KvKey>>,
    options?: TransactOptions,
  ): Promise<ListedResult<Out, Do>>
  async transact(
    transaction: Transaction<In, TransactionStep<In, KvKey>, KvCondition<In, KvKey>>,
    options: TransactOptions = {},
    // A transaction without a touch has no result of one.
  ): Promise<StepTransactionResult<Out> & TransactionResult<Out>> {
    checkObject('a transaction', transaction)
    checkOptionNames('a transaction', transaction, TRANSACTION)
    checkCallOptions('transact', options, TRANSACT)
    transaction.if?.forEach(checkCondition)
    for (const steps of [transaction.do, transaction.else]) steps?.forEach(checkStep)
    const body: TransactionBody = {
      comparisons: (transaction.if ?? []).flatMap((one) => comparisonsOf(this.#format, one)),
      success: (transaction.do ?? []).map((op) => this.#op(op)),
      failure: (transaction.else ?? []).map((op) => this.#op(op)),
    }
    const keys = [...body.comparisons, ...body.success, ...body.failure].map(({ key }) => key)
    const [first] = keys
    if (first === undefined) throw new QuorateError('INVALID_ARGUMENT', 'an empty transaction')
    const { router } = this.#context
    const written = [...body.success, ...body.failure].flatMap(({ type, key }) =>
      type === 'get' ? [] : [key],
    )
    const send = (left: CallOptions): Promise<TransactOutcome> => {
      const shards = new Set(keys.map((key) => shardOf(router, key)))
      if (shards.size > 1 && options.singleShard === true) throw crossShard(shards.size)
      const logged = (within: CallOptions): Promise<TransactOutcome> => {
        if (shards.size > 1) return transactAcrossShards(this.#context, body, within)
        this.#checkSize(body)
        const what = `transaction of ${shownKey(first)}`
        return router.transact(shardOf(router, first), body, within, what)
      }
      // An engine runs its own transactions.
      if (written.length > 0 || router.steady !== undefined) return logged(left)
      return transactReadOnly(this.#context, body, left, logged)
    }
    const done = await this.#runWrite(keys, options, 'transaction', send, written)
    const { revision, succeeded, results, versions } = done
    const ran = succeeded ? body.success : body.failure
    try {
      const shown = results.map((result, at) => this.#stepResult((ran[at] as Op).key, result))
      return {
        succeeded,
        version: revision,
        ...(versions && { versions }),
        results: shown as TransactionResult<Out>['results'],
      }
    } catch (cause) {
      if (ran.every(({ type }) => type === 'get')) throw cause
      throw unreadable(cause, { succeeded, version: revision })
    }
  }

  async increment(key: KvKey, by = 1, options: IncrementOptions = {}): Promise<number> {
    checkCallOptions('increment', options, INCREMENT)
    const body = countingBody(this.#format, key, by, options.ttlMs)
    const result = await this.#write((body.success[0] as Op).key, body, options, 'increment')
    const isNew = body.comparisons.length > 0 && result.succeeded
    return isNew ? by : resultOf(result, 'increment').value
  }

  async touch(key: KvKey, options: TouchOptions): Promise<boolean> {
    checkCallOptions('touch', options, TOUCH)
    const op = this.#op({ type: 'touch', key, ttlMs: options.ttlMs })
    const result = await this.#write(op.key, plain([op]), options, 'touch')
    return resultOf(result, 'touch').existed
  }

  scan(options: KeysOnlyScanOptions): AsyncGenerator<KvEntry>
  scan(options?: ScanOptions<KvKey>): AsyncGenerator<KvEntry<Out>>
  async *scan(options: ScanOptions<KvKey> = {}): AsyncGenerator<KvEntry<unknown>> {
    checkCallOptions('scan', options, SCAN)
    const range = rangeOf(this.#format, options)
    const format = range.keysOnly ? { ...plainValues, prefix: this.#format.prefix } : this.#format
    const shown = (found: FoundEntry): KvEntry<unknown> => {
      if (options.signal?.aborted === true) throw abortError(options.signal, 'the scan')
      return entryOf<unknown>(format, found.key, found)
    }
    this.#calls.check()
    this.#calls.enter()
    try {
      const entries = await readRange(this.#snapshotRouter(), range, options)
      // `for await` would add two promises to each entry of a list.
      if (Symbol.iterator in entries) for (const found of entries) yield shown(found)
      else for await (const found of entries) yield shown(found)
    } finally {
      this.#calls.leave()
    }
  }

  async page(options: PageOptions = {}): Promise<KvPage<Out>> {
    checkCallOptions('page', options, PAGE)
    return this.#calls.run(() => readPage(this.#snapshotRouter(), this.#format, options))
  }

  async storedExpiry(
    key: KvKey,
    version: number,
    options: CallOptions,
  ): Promise<number | undefined> {
    const { router } = this.#context
    const start = storedKey(this.#format, key)
    const end = Uint8Array.of(...start, 0)
    const query = {
      type: 'sent',
      start,
      end,
      reverse: false,
      keysOnly: true,
      limit: 1,
      bytesMax: 1,
    } as const
    const { entries } = await retryIfKeysMoved(router, options, 'get', (left) =>
      router.query(shardOf(router, start), query, left, 'get'),
    )
    const stored = entries[0]?.stored
    return stored?.version === version ? stored.expiresMs : undefined
  }

  trackWrites(
    keys: readonly KvKey[],
    options: CallOptions,
  ): Promise<(options: CallOptions) => Promise<boolean>> {
    const { router, commandBytesMax } = this.#context
    const stored = keys.map((key) => storedKey(this.#format, key))
    return trackWrites(router, stored, options, commandBytesMax)
  }

  async count(options: CountOptions<KvKey> = {}): Promise<number> {
    checkCallOptions('count', options, COUNT)
    return this.#calls.run(() =>
      countRange(this.#snapshotRouter(), rangeOf(this.#format, options), options),
    )
  }

  async deleteRange(options: DeleteRangeOptions<KvKey>): Promise<number> {
    checkCallOptions('deleteRange', options, DELETE_RANGE)
    const { router, commandBytesMax } = this.#context
    return this.#calls.run(() => deleteKeys(this.#nested(), options, commandBytesMax, router))
  }

  watch(options: KvWatchOptions<Uint8Array, KvKey> = {}): KvWatch<Out> {
    return watchShards(this.#context.router, options, this.#format)
  }

  backup(options: BackupOptions = {}): AsyncIterable<Uint8Array> {
    checkCallOptions('backup', options, BACKUP)
    return backUp(
      this.#context.router,
      this.#context.origin,
      options,
      this.#context.commandBytesMax,
    )
  }

  async restore(
    source: BackupSource,
    options: RestoreOptions<KvKey> = {},
  ): Promise<BackupProgress> {
    checkCallOptions('restore', options, RESTORE)
    const { router, commandBytesMax } = this.#context
    // A restore has its own sessions. A shard refuses a delayed batch once the session's floor has
    // passed it. In a shared session, an older pending call would hold the floor back, and a batch
    // that had timed out could still overwrite later writes.
    const store = new Operations(
      { ...this.#context, calls: undefined, sessions: new Map() },
      plainValues,
    )
    const checkSize = (key: Uint8Array, value: Uint8Array): void =>
      store.#checkSize(plain([store.#op({ type: 'put', key, value })]))
    return this.#calls.run(() =>
      restoreInto(
        { store, router, commandBytesMax, checkSize, newName: () => this.#context.newName() },
        source,
        options,
      ),
    )
  }

  async status(options: CallOptions = {}): Promise<KvStatus> {
    checkCallOptions('status', options, CALL)
    const { signal } = options
    if (signal === undefined) return this.#context.status(options)
    if (signal.aborted) throw abortError(signal, 'status')
    return new Promise((resolve, reject) => {
      const end = (): void => reject(abortError(signal, 'status'))
      onAbort(signal, end)
      this.#context
        .status(options)
        .finally(() => offAbort(signal, end))
        .then(resolve, reject)
    })
  }

  /** The prefix and codec, for `formatOf`. */
  get format(): ValueFormat<In, Out> {
    return this.#format
  }

  /**
   * The steps around every write, from the outside in:
   *
   * 1. Count the call, so that a closing store can finish it.
   * 2. Detect a transaction function that writes its own keys through the store instead of `tx`.
   * 3. Wait until this client's earlier watches have their start revision, or they could miss it.
   * 4. Refuse to change the metadata of a blob store.
   * 5. Repeat the attempt if a split or merge has moved its keys.
   */
  #runWrite<T>(
    keys: readonly Uint8Array[],
    options: CallOptions,
    what: string,
    attempt: (left: CallOptions) => Promise<T>,
    written: readonly Uint8Array[] = keys,
  ): Promise<T> {
    const { router } = this.#context
    return this.#calls.run(() =>
      bypassingWritesOf(router).write(written, () =>
        afterWatchStarts(router, keys, options, (left) =>
          unlessBlobMetadata(router, written, left, (within) =>
            retryIfKeysMoved(router, within, what, attempt),
          ),
        ),
      ),
    )
  }

  #write(
    key: Uint8Array,
    body: TransactionBody,
    options: CallOptions,
    what: string,
  ): Promise<DoneResult> {
    this.#checkSize(body)
    const { router } = this.#context
    const shown = `${what} of ${shownKey(key)}`
    return this.#runWrite([key], options, what, (left) =>
      router.transact(shardOf(router, key), body, left, shown),
    )
  }

  /** This view for the steps of a call that has begun, which a closing store must not refuse. */
  #nested(): Operations<In, Out> {
    return new Operations({ ...this.#context, calls: undefined }, this.#format)
  }

  /** On an engine that keeps old revisions, a router whose reads all see the same revision. */
  #snapshotRouter(): Router {
    const { router } = this.#context
    return router.steady?.() ?? router
  }

  #op(step: TransactionStep<In, KvKey>): Op {
    return opOf(this.#format, step)
  }

  #stepResult(key: Uint8Array, result: OpResult): TransactionStepResult<Out> {
    if (result.type !== 'get') return result
    const { found } = result
    return { type: 'get', entry: found && answeredEntry(this.#format, key, found) }
  }

  #checkSize(body: TransactionBody): void {
    checkPartSize(body, this.#context.commandBytesMax)
  }
}

/** A list in parts of up to `size` items. */
function inParts<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  if (items.length <= size) return [items]
  const count = Math.ceil(items.length / size)
  return Array.from({ length: count }, (_, at) => items.slice(at * size, (at + 1) * size))
}

function plain(success: readonly Op[]): TransactionBody {
  return { comparisons: [], success, failure: [] }
}

function resultOf<Type extends OpResult['type']>(
  result: DoneResult,
  type: Type,
): OpResult & { readonly type: Type } {
  const [first] = result.results
  if (first?.type === type) return first as OpResult & { readonly type: Type }
  throw new QuorateError('MALFORMED', `the response to a ${type} has the wrong type`)
}

/**
 * The error for a write that was applied, but returned a value that the codec cannot decode. The
 * codec's own error would suggest that nothing was written, and invite the caller to write again.
 */
function unreadable(cause: unknown, details: Readonly<Record<string, unknown>>): QuorateError {
  const message = `it was applied, but a value that it found cannot be read: ${String(cause)}`
  return new QuorateError('OUTCOME_UNKNOWN', message, { cause, details })
}

function writeResult(version: number, result: OpResult | undefined): KvWriteResult {
  return result !== undefined && 'existed' in result
    ? { version, existed: result.existed }
    : { version }
}

function crossShard(shards: number): QuorateError {
  const message = `the keys of the transaction are in ${shards} shards; omit singleShard to commit across them`
  return new QuorateError('CROSS_SHARD', message, { details: { shards } })
}

/**
 * The result of `kv.shardOf`. While a key is between two shards it has no route, so this returns
 * the shard of the preceding range.
 */
export function shownShard(router: Router, key: KvKey): ShardId {
  const bytes = keyBytes(flatKey(key))
  const shard = router.shardOf(bytes)
  if (shard !== undefined) return shard
  const raw = rawKey(bytes)
  const before = router.routes.sorted.filter(
    ({ range }) => range !== undefined && range.start <= raw,
  )
  return (before.at(-1) ?? router.routes.route(0)).shard
}
