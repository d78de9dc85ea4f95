// Migrates the records that no command uses, and gives them new fields. The leader walks through its keys, and submits
// requests for the outdated ones, which run in ordinary batches on a host that has the version of the state.
//
// No position is stored, since each record says whether it is outdated. A new leader, version or snapshot starts another
// pass. A pass tries a failed record once, which is how a corrected release repairs it.
import type { CallOptions } from '@quorate/core'
import { Exclusive } from '../../../time/exclusive.ts'
import type { BackgroundWork } from '../../replica/background.ts'
import type { ProgramContext } from '../../replica/context.ts'
import { pageLength } from '../../state/entries.ts'
import { MIGRATED } from '../../calls/messages.ts'
import type { MigrateRequest } from '../../calls/messages.ts'
import { catchUp } from '../../batches/proposer.ts'
import type { SendRequests } from '../../calls/request-batcher.ts'
import { fieldsToAdd } from './default-fields.ts'
import type { KeyScan, RecordIndex } from './record-index.ts'
import { needsMigration } from './record.ts'

const SCANNED_PER_STEP_MAX = 4_096
const REQUESTS_MAX = 512
/** The pause after a step without progress, as on a full host. */
const RETRY_MS = 2_000
const WITHIN: CallOptions = { timeoutMs: 2_000 }

/**
 * A host has one step in flight across all its shards, and then pauses for twice as long as the step has taken.
 *
 * Without the pause, the steps of all hosts together saturate the processors. A major garbage collection then has no idle
 * time to run in, and each hop of a command waits behind it. The pause grows by itself while any replica is slow.
 */
const PAUSE = { factor: 2, msMax: 1_000 }

interface HostSteps {
  readonly queue: Exclusive
  notBeforeMs: number
}

const stepsOfHosts = new WeakMap<object, HostSteps>()

interface Pass {
  /** A weak reference, so that a replaced state can be garbage collected. */
  readonly records: WeakRef<RecordIndex>
  readonly version: number
  /** `undefined` once all keys are scanned. */
  keys: KeyScan | undefined
  /** The requests that have yet to succeed. */
  requests: string[]
}

export class RecordSweep implements BackgroundWork {
  readonly #context: ProgramContext
  readonly #submit: SendRequests
  readonly #steps: HostSteps
  #pass: Pass | undefined

  constructor(context: ProgramContext, submit: SendRequests) {
    this.#context = context
    this.#submit = submit
    this.#steps = stepsOfHosts.get(context.host) ?? { queue: new Exclusive(), notBeforeMs: 0 }
    stepsOfHosts.set(context.host, this.#steps)
  }

  /** Call it when the leader changes. Another leader may have written records without this release's fields. */
  restart(): void {
    this.#pass = undefined
  }

  dueInMs(): number {
    const { machine, replica, isLeader } = this.#context
    if (machine.records.size === 0 || !isLeader() || replica.status !== 'open') return Infinity
    const pass = this.#currentPass()
    return pass === undefined || pass.keys !== undefined || pass.requests.length > 0 ? 0 : Infinity
  }

  async run(): Promise<number> {
    try {
      const pass = this.#currentPass() ?? (await this.#begin())
      await this.#context.machine.applying
      const reading = this.#scan(pass)
      if (reading !== undefined) await reading
      return pass.requests.length === 0 ? 0 : await this.#steps.queue.run(() => this.#step(pass))
    } catch (error) {
      const { host, logFields } = this.#context
      host.logger.debug({ ...logFields, error }, 'the migration of records will be retried')
      return RETRY_MS
    }
  }

  /** Submits the requests of a pass unless the host is pausing. Resolves with the time before the next attempt. */
  async #step(pass: Pass): Promise<number> {
    const { clock } = this.#context.host
    const beganMs = clock.now()
    if (beganMs < this.#steps.notBeforeMs) return this.#steps.notBeforeMs - beganMs
    const { requests } = pass
    const responses = await this.#submit(requests, WITHIN)
    const pauseMs = Math.min(PAUSE.msMax, PAUSE.factor * (clock.now() - beganMs))
    this.#steps.notBeforeMs = clock.now() + pauseMs
    pass.requests = requests.filter((_, at) => responses[at] !== MIGRATED)
    return pass.requests.length < requests.length ? pauseMs : RETRY_MS
  }

  #currentPass(): Pass | undefined {
    const { records, version } = this.#context.machine
    const pass = this.#pass
    return pass?.version === version && pass.records.deref() === records ? pass : undefined
  }

  async #begin(): Promise<Pass> {
    await catchUp(this.#context, WITHIN)
    const { records, version } = this.#context.machine
    const keys = records.keysToSweep(version)
    this.#pass = { records: new WeakRef(records), version, keys, requests: [] }
    return this.#pass
  }

  /** Collects requests for outdated records. If it must wait for keys from disk, it returns the promise of that read. */
  #scan(pass: Pass): Promise<void> | undefined {
    const { requests } = pass
    let room = pageLength(this.#context.host.limits.commandBytesMax) / 2 - requests.join().length
    for (let count = 0; count < SCANNED_PER_STEP_MAX; count++) {
      if (pass.keys === undefined || requests.length >= REQUESTS_MAX || room <= 0) break
      const { done, value: key } = pass.keys.next()
      if (done === true) pass.keys = undefined
      else if (typeof key !== 'string') return key
      else if (this.#isOutdated(key)) {
        const request = JSON.stringify({ type: 'migrate', key } satisfies MigrateRequest)
        requests.push(request)
        room -= request.length
      }
    }
    return undefined
  }

  #isOutdated(key: string): boolean {
    const { records, version, program } = this.#context.machine
    const record = records.get(key)
    if (needsMigration(record, version)) return true
    return record?.version === program.version && fieldsToAdd(record, program.initial).length > 0
  }
}
