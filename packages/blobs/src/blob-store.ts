// The calls of an open blob store: each checks its arguments and runs as a task that closing aborts.
import type { Obstacle } from '@quorate/cluster/internal'
import { readinessRuleOf } from '@quorate/cluster/internal'
import { registerBackupSection } from '@quorate/cluster'
import type { AbortOptions, Lifecycle, NodeId, Unsubscribe } from '@quorate/core'
import { QuorateError, checkId } from '@quorate/core'
import { activeCalls, rejectUnknownOptions } from '@quorate/core/internal'
import { within } from '@quorate/runtime/internal'
import type {
  BlobBody,
  BlobDownload,
  BlobGetOptions,
  BlobInfo,
  BlobListOptions,
  BlobPutOptions,
  BlobWriteOptions,
  BlobsHealth,
  HostedBlobs,
  MaintenanceReport,
  ScrubReport,
} from './blobs.ts'
import { infoOf } from './catalog/catalog.ts'
import { blobSection } from './cluster/backup-section.ts'
import { serveCluster } from './cluster/service.ts'
import { checkOpen } from './context.ts'
import type { BlobsContext } from './context.ts'
import { download } from './download.ts'
import { Census } from './maintenance/census.ts'
import { checkHealth } from './maintenance/health.ts'
import { Maintenance } from './maintenance/maintenance.ts'
import { NAME_BYTES_MAX, optionalInteger, checkName, checkText } from './options.ts'
import { abortable } from './tasks.ts'
import { putBlob } from './upload.ts'

const TYPE_BYTES_MAX = 256
const LACKS_BLOCKS: Obstacle = {
  code: 'JOINING',
  group: 'blobs',
  message: 'this host does not have all of its blob blocks yet',
}

/** See {@link HostedBlobs}. */
export class BlobStore implements HostedBlobs {
  status: Lifecycle = 'opening'
  readonly opened: Promise<void>
  readonly #context: BlobsContext
  readonly #maintenance: Maintenance
  readonly #registrations: Unsubscribe[]
  readonly #calls = activeCalls(this)
  #closing: Promise<void> | undefined

  /** Takes the name of the service first, so that a second store of this name on the host fails before it changes anything. */
  constructor(context: BlobsContext, open: () => Promise<void>) {
    const { exchange, host, tasks } = context
    const census = new Census(context)
    this.#context = context
    this.#maintenance = new Maintenance(context, census)
    this.#registrations = [
      exchange.serve(tasks, () => this.status === 'open'),
      registerBackupSection(host, blobSection(context, this)),
    ]
    const unregister = readinessRuleOf(context.cluster)?.add(() =>
      this.isCaughtUp ? undefined : LACKS_BLOCKS,
    )
    if (unregister !== undefined) this.#registrations.push(unregister)
    this.#calls.onFailure = (error) => (tasks.failure = error)
    this.opened = open().then(() => this.#start(census))
  }

  get isCaughtUp(): boolean {
    return this.#maintenance.isCaughtUp
  }

  /** See `BlobsContext.ready`. */
  async ready(signal: AbortSignal): Promise<void> {
    const { host, stepTimeoutMs } = this.#context
    const isOpening = (): boolean => this.status === 'opening'
    if (isOpening()) await within(host.clock, abortable(this.opened, signal), stepTimeoutMs)
    if (!isOpening()) return
    throw new QuorateError(
      'UNAVAILABLE',
      `the blob store of host ${host.id} is waiting for a quorum; start the other hosts`,
    )
  }

  async put(name: string, body: BlobBody, options: BlobPutOptions = {}): Promise<BlobInfo> {
    rejectUnknownOptions(options, ['ifVersion', 'type', 'signal'], 'put')
    return this.#run(options, (signal) => {
      checkOpen(this.#context)
      checkName(name)
      optionalInteger('ifVersion', options.ifVersion, 0)
      if (options.type !== undefined) checkText('the type of a blob', options.type, TYPE_BYTES_MAX)
      return putBlob(this.#context, name, body, options, signal)
    })
  }

  get(name: string, options: BlobGetOptions = {}): Promise<BlobDownload | undefined> {
    return this.#call('get', options, ['start', 'end'], async (signal) => {
      checkName(name)
      const range = { ...options }
      optionalInteger('end', range.end, optionalInteger('start', range.start, 0) ?? 0)
      const blob = await this.#context.catalog.current(name, signal)
      checkOpen(this.#context)
      return (
        blob && {
          info: infoOf(name, blob),
          body: download(this.#context, name, blob, range, this.#calls),
        }
      )
    })
  }

  stat(name: string, options: AbortOptions = {}): Promise<BlobInfo | undefined> {
    return this.#call('stat', options, [], async (signal) => {
      checkName(name)
      const blob = await this.#context.catalog.current(name, signal)
      checkOpen(this.#context)
      return blob && infoOf(name, blob)
    })
  }

  delete(name: string, options: BlobWriteOptions = {}): Promise<boolean> {
    return this.#call('delete', options, ['ifVersion'], (signal) => {
      checkName(name)
      checkOpen(this.#context)
      return this.#context.catalog.delete(
        name,
        optionalInteger('ifVersion', options.ifVersion, 0),
        signal,
      )
    })
  }

  async *list(options: BlobListOptions = {}): AsyncGenerator<BlobInfo> {
    rejectUnknownOptions(options, ['prefix', 'start', 'signal'], 'list')
    const { catalog, tasks } = this.#context
    checkText('prefix', options.prefix ?? '', NAME_BYTES_MAX)
    // The successor of a name is one byte longer.
    checkText('start', options.start ?? '', NAME_BYTES_MAX + 1)
    await this.#run(options, (signal) => this.ready(signal))
    const rows = catalog.names.scan(options)
    this.#calls.enter()
    try {
      for (;;) {
        const { value: row } = await tasks.run(options.signal, (signal) =>
          abortable(rows.next(), signal),
        )
        checkOpen(this.#context)
        if (row === undefined) return
        if (row.value.blob !== undefined) yield infoOf(row.key, row.value.blob)
      }
    } finally {
      this.#calls.leave()
      rows.return(undefined).catch(() => {})
    }
  }

  health(options: AbortOptions = {}): Promise<BlobsHealth> {
    return this.#call('health', options, [], (signal) => checkHealth(this.#context, signal))
  }

  maintain(options: AbortOptions = {}): Promise<MaintenanceReport> {
    return this.#call('maintain', options, [], (signal) => this.#maintenance.maintain(signal))
  }

  scrub(options: AbortOptions = {}): Promise<ScrubReport> {
    return this.#call('scrub', options, [], (signal) => this.#maintenance.scrub(Infinity, signal))
  }

  resumeCollection(options: AbortOptions = {}): Promise<void> {
    return this.#call('resumeCollection', options, [], async (signal) => {
      const { exchange, registry, rollback } = this.#context
      await rollback.resume(signal)
      const { hosts } = registry.layout
      for (const { id } of hosts) exchange.needsPass.add(id)
    })
  }

  removeHost(id: NodeId, options: AbortOptions = {}): Promise<boolean> {
    return this.#call('removeHost', options, [], async (signal) => {
      if (await this.#context.exchange.isUp(checkId(id, 'a host'), signal)) {
        throw new QuorateError(
          'CONFLICT',
          `host ${id} is running; drain it with weight 0 and stop it first`,
        )
      }
      return this.#context.registry.remove(id, signal)
    })
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #start(census: Census): void {
    if (this.status !== 'opening') return
    const { tasks, host } = this.#context
    this.#registrations.push(serveCluster(this.#context, census))
    this.status = 'open'
    tasks
      .run(undefined, (signal) => this.#maintenance.run(signal))
      .catch((error: unknown) => host.logger.error({ error }, 'maintenance of blobs has stopped'))
  }

  async #close(): Promise<void> {
    this.status = 'closing'
    await this.#context.tasks.close()
    for (const unregister of this.#registrations) unregister()
    this.status = 'closed'
  }

  #run<T>({ signal }: AbortOptions, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#calls.run(() => this.#context.tasks.run(signal, task))
  }

  async #call<T>(
    what: string,
    options: AbortOptions,
    known: readonly string[],
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    rejectUnknownOptions(options, [...known, 'signal'], what)
    return this.#run(options, async (signal) => {
      if (this.status === 'opening') await this.ready(signal)
      return task(signal)
    })
  }
}
