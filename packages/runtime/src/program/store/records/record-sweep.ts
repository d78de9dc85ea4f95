// A background job that migrates records and adds new default fields to them, so that records are
// updated even if no command uses them. The shard's leader scans its keys, and submits a `migrate`
// request for each outdated record. The requests run like commands, on a host whose application
// code has the same version as the shard.
//
// One scan of all keys is called a pass. A new pass starts when the shard's leader or version
// changes, or when a snapshot replaces the state. Each record shows whether it is outdated, so no
// record is migrated twice. On disk, a pass also begins where the previous pass has stopped; see
// `disk-records.ts`. Each pass retries every failed migration once, so deploying a corrected
// migration repairs the records on which it had failed.
import type { CallOptions } from '@quorate/core'
import { demandOf } from '../../../lanes/demand.ts'
import { Exclusive } from '../../../time/exclusive.ts'
import type { BackgroundWork } from '../../replica/background.ts'
import type { ProgramContext } from '../../replica/context.ts'
import { pageLength } from '../../state/entries.ts'
import { MIGRATED } from '../../calls/messages.ts'
import type { MigrateRequest } from '../../calls/messages.ts'
import { catchUp } from '../../batches/proposer.ts'
import type { SendRequests } from '../../calls/request-batcher.ts'
import type { KeyScan, RecordIndex } from './record-index.ts'

const REQUESTS_MAX = 512
/**
 * The delay before the job tries again after an error, or after none of its requests succeeded. For
 * example, the shard may have reached its storage quota.
 */
const RETRY_MS = 2_000
const WITHIN: CallOptions = { timeoutMs: 2_000 }

/**
 * Limits the load that this job causes. A step is the submission of one batch of `migrate`
 * requests. A host runs one step at a time across all its shards. If the host has served any other
 * call since the previous step, it then pauses for `factor` times the duration of the step. If a
 * replica is slow, steps take longer, so the pauses grow too.
 *
 * Without the pause, the jobs of all hosts together saturate the CPUs. Major garbage collections
 * then have no idle time to run in, so they run while commands are waiting.
 */
const PAUSE = { factor: 2, msMax: 1_000 }

interface HostSteps {
  readonly queue: Exclusive
  notBeforeMs: number
  /** The value of `Demand.calls` when the last step ended. */
  calls: number
}

const stepsOfHosts = new WeakMap<object, HostSteps>()

interface Pass {
  /**
   * The records being scanned. The reference is weak, so that they can be garbage collected after a
   * snapshot has replaced them.
   */
  readonly records: WeakRef<RecordIndex>
  readonly version: number
  /** The remaining keys, or `undefined` once all keys have been scanned. */
  keys: KeyScan | undefined
  /** The requests that have yet to succeed. */
  requests: string[]
  /**
   * Whether the last step has completed only some of its requests. The others are submitted again
   * before the scan continues, because the scan would displace the rows that it has read for them.
   */
  isPartlyDone: boolean
  /** Whether the scan has run since the last step. */
  hasScanned: boolean
}

export class RecordSweep implements BackgroundWork {
  readonly #context: ProgramContext
  readonly #submit: SendRequests
  readonly #steps: HostSteps
  #pass: Pass | undefined

  constructor(context: ProgramContext, submit: SendRequests) {
    this.#context = context
    this.#submit = submit
    this.#steps = stepsOfHosts.get(context.host) ?? {
      queue: new Exclusive(),
      notBeforeMs: 0,
      calls: 0,
    }
    stepsOfHosts.set(context.host, this.#steps)
  }

  /**
   * Starts a new pass. Call this method when the leader changes. The previous leader may have run
   * older code, so its writes may lack default fields that this host's code defines.
   */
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
      const mayScan = pass.requests.length === 0 || (!pass.isPartlyDone && !pass.hasScanned)
      const reading = mayScan ? this.#scan(pass) : undefined
      if (reading !== undefined) await reading
      return pass.requests.length === 0 ? 0 : await this.#steps.queue.run(() => this.#step(pass))
    } catch (error) {
      const { host, logFields } = this.#context
      host.logger.debug({ ...logFields, error }, 'the migration of records will be retried')
      return RETRY_MS
    }
  }

  /**
   * Submits the pending requests of a pass, unless the host is still pausing after its previous
   * step. Resolves with the delay before the next step, in milliseconds.
   */
  async #step(pass: Pass): Promise<number> {
    const { clock } = this.#context.host
    const beganMs = clock.now()
    if (beganMs < this.#steps.notBeforeMs) return this.#steps.notBeforeMs - beganMs
    const { requests } = pass
    const responses = await this.#submit(requests, WITHIN)
    const { calls } = demandOf(clock)
    // The step's own proposal counts as one call.
    const isIdle = calls <= this.#steps.calls + 1
    const pauseMs = isIdle ? 0 : Math.min(PAUSE.msMax, PAUSE.factor * (clock.now() - beganMs))
    this.#steps.calls = calls
    this.#steps.notBeforeMs = clock.now() + pauseMs
    pass.requests = requests.filter((_, at) => responses[at] !== MIGRATED)
    const { hasScanned } = pass
    pass.hasScanned = false
    pass.isPartlyDone = pass.requests.length < requests.length
    // A request that keeps failing must not hold up the rest of the scan.
    return pass.isPartlyDone || !hasScanned ? pauseMs : RETRY_MS
  }

  #currentPass(): Pass | undefined {
    const { records, version } = this.#context.machine
    const pass = this.#pass
    return pass?.version === version && pass.records.deref() === records ? pass : undefined
  }

  async #begin(): Promise<Pass> {
    await catchUp(this.#context, WITHIN)
    const { records, version, program } = this.#context.machine
    const keys = records.keysToSweep(version, program)
    this.#pass = {
      records: new WeakRef(records),
      version,
      keys,
      requests: [],
      isPartlyDone: false,
      hasScanned: false,
    }
    return this.#pass
  }

  /**
   * Scans more keys, and adds a request for each outdated record to the pass. If the next keys must
   * be read from disk, this method stops, and returns a promise that resolves when they have been
   * read.
   */
  #scan(pass: Pass): Promise<void> | undefined {
    const { requests } = pass
    pass.hasScanned = true
    let room = pageLength(this.#context.host.limits.commandBytesMax) / 2 - requests.join().length
    while (pass.keys !== undefined && requests.length < REQUESTS_MAX && room > 0) {
      const { done, value: key } = pass.keys.next()
      if (done === true) pass.keys = undefined
      else if (typeof key !== 'string') return key
      else {
        const request = JSON.stringify({ type: 'migrate', key } satisfies MigrateRequest)
        requests.push(request)
        room -= request.length
      }
    }
    return undefined
  }
}
