// The calls of an open blob store: each checks its arguments and runs as a task that closing aborts.
import type { AbortOptions, Lifecycle, NodeId, Unsubscribe } from '@quorate/core'
import { QuorateError, checkId, rejectUnknownOptions } from '@quorate/core'
import { guardLeave } from '@quorate/runtime'
import type {
  BlobBody,
  BlobDownload,
  BlobGetOptions,
  BlobInfo,
  BlobListOptions,
  BlobPutOptions,
  BlobWriteOptions,
  Blobs,
  BlobsHealth,
  MaintenanceReport,
  ScrubReport,
} from './blobs.ts'
import { infoOf } from './catalog/catalog.ts'
import type { BlobsContext } from './context.ts'
import { download } from './download.ts'
import { checkHealth } from './maintenance/health.ts'
import { Maintenance } from './maintenance/maintenance.ts'
import { NAME_BYTES_MAX, checkInteger, checkName, checkText } from './options.ts'
import { abortable } from './tasks.ts'
import { putBlob } from './upload.ts'

const TYPE_BYTES_MAX = 256

/** See {@link Blobs}. */
export class BlobStore implements Blobs {
  status: Lifecycle = 'opening'
  readonly #context: BlobsContext
  readonly #maintenance: Maintenance
  readonly #stopServing: Unsubscribe
  #stopGuarding: Unsubscribe | undefined
  #closing: Promise<void> | undefined

  /** Takes the name of the service, so that a second store of this name on the host fails before it changes anything. */
  constructor(context: BlobsContext) {
    this.#context = context
    this.#maintenance = new Maintenance(context)
    this.#stopServing = context.exchange.serve(context.tasks, () => this.status === 'open')
  }

  start(): void {
    const { tasks, host } = this.#context
    this.status = 'open'
    this.#stopGuarding = guardLeave(host, (id) => this.#leaveObjection(id))
    tasks
      .run(undefined, (signal) => this.#maintenance.run(signal))
      .catch((error: unknown) => host.logger.error({ error }, 'maintenance of blobs has stopped'))
  }

  put(name: string, body: BlobBody, options: BlobPutOptions = {}): Promise<BlobInfo> {
    return this.#call('put', options, ['ifVersion', 'type'], (signal) => {
      checkName(name)
      checkInteger('ifVersion', options.ifVersion, 0)
      if (options.type !== undefined) checkText('the type of a blob', options.type, TYPE_BYTES_MAX)
      return putBlob(this.#context, name, body, options, signal)
    })
  }

  get(name: string, options: BlobGetOptions = {}): Promise<BlobDownload | undefined> {
    return this.#call('get', options, ['start', 'end'], async (signal) => {
      checkName(name)
      const range = { ...options }
      checkInteger('end', range.end, checkInteger('start', range.start, 0) ?? 0)
      const blob = await this.#context.catalog.current(name, signal)
      return blob && { info: infoOf(name, blob), body: download(this.#context, name, blob, range) }
    })
  }

  stat(name: string, options: AbortOptions = {}): Promise<BlobInfo | undefined> {
    return this.#call('stat', options, [], async (signal) => {
      checkName(name)
      const blob = await this.#context.catalog.current(name, signal)
      return blob && infoOf(name, blob)
    })
  }

  delete(name: string, options: BlobWriteOptions = {}): Promise<boolean> {
    return this.#call('delete', options, ['ifVersion'], (signal) => {
      checkName(name)
      return this.#context.catalog.delete(
        name,
        checkInteger('ifVersion', options.ifVersion, 0),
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
    const rows = catalog.names.scan(options)
    try {
      for (;;) {
        const { value: row } = await tasks.run(options.signal, (signal) =>
          abortable(rows.next(), signal),
        )
        if (row === undefined) return
        if (row.value.blob !== undefined) yield infoOf(row.key, row.value.blob)
      }
    } finally {
      rows.return(undefined).catch(() => {})
    }
  }

  health(options: AbortOptions = {}): Promise<BlobsHealth> {
    return this.#call('health', options, [], (signal) => checkHealth(this.#context, signal))
  }

  maintain(options: AbortOptions = {}): Promise<MaintenanceReport> {
    return this.#call('maintain', options, [], (signal) => this.#maintenance.maintain(true, signal))
  }

  scrub(options: AbortOptions = {}): Promise<ScrubReport> {
    return this.#call('scrub', options, [], (signal) => this.#maintenance.scrub(Infinity, signal))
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

  async #leaveObjection(id: NodeId): Promise<string | undefined> {
    const { name, registry, tasks } = this.#context
    const { hosts } = await tasks.run(undefined, (signal) => registry.refresh(signal))
    if (!hosts.some((host) => host.id === id)) return undefined
    return `it is a host of the blob store "${name}"; restart it with weight: 0, wait until health() shows no blocks on it, stop it, and call removeHost('${id}')`
  }

  async #close(): Promise<void> {
    this.status = 'closing'
    this.#stopGuarding?.()
    await this.#context.tasks.close()
    this.#stopServing()
    this.status = 'closed'
  }

  async #call<T>(
    what: string,
    options: AbortOptions,
    known: readonly string[],
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    rejectUnknownOptions(options, [...known, 'signal'], what)
    return this.#context.tasks.run(options.signal, task)
  }
}
