// Keeps the blobs that are deleted during a backup, because the keys and records in that backup may still refer to them
// (ADR 121). A hold is live while the list of holds names it; once removed it never returns.
import type { Settings } from '../options.ts'
import type { Reference, StoredBlob } from './records.ts'
import { Table, pagesOf } from './table.ts'
import type { Row } from './table.ts'

/** The hold of a backup that has stopped expires after this time. */
const HOLD_MS = 600_000

/** The holds of the running backups, and the blobs that they keep. */
export class Holds {
  readonly #list: Table<{ readonly ids: readonly string[] }>
  /** By `HOLD/NAME`: the latest deleted version. */
  readonly #kept: Table<StoredBlob>
  readonly #leases: Table<object>

  constructor(settings: Settings, leases: Table<object>) {
    this.#list = new Table(settings, 'holds', ({ ids }) => Array.isArray(ids))
    this.#kept = new Table(settings, 'kept/', ({ upload }) => typeof upload === 'string')
    this.#leases = leases
  }

  async live(signal: AbortSignal): Promise<readonly string[]> {
    return (await this.#list.get('', signal))?.ids ?? []
  }

  /** Every deletion that begins after this call has returned keeps its blob. */
  async begin(id: string, signal: AbortSignal): Promise<void> {
    await this.renew(id, signal)
    await this.#list.update('', signal, (list) => ({ ids: [...(list?.ids ?? []), id] }))
  }

  renew(id: string, signal: AbortSignal): Promise<void> {
    return this.#leases.put(id, {}, signal, HOLD_MS)
  }

  async end(ended: readonly string[], signal: AbortSignal): Promise<void> {
    await this.#list.update('', signal, (list) => {
      const ids = list?.ids.filter((id) => !ended.includes(id)) ?? []
      return ids.length === 0 ? undefined : { ids }
    })
    await this.#leases.deleteMany(ended, signal)
  }

  /**
   * Must complete before the blob is deleted.
   *
   * @param retire - leases an earlier version for a backup that is reading it
   */
  async keep(
    name: string,
    blob: StoredBlob,
    retire: (upload: string) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    for (const id of await this.live(signal)) {
      await this.#kept.update(`${id}/${name}`, signal, async (kept) => {
        if (kept !== undefined && kept.version > blob.version) return kept
        if (kept !== undefined) await retire(kept.upload)
        return blob
      })
    }
  }

  kept(id: string, name: string, signal: AbortSignal): Promise<StoredBlob | undefined> {
    return this.#kept.get(`${id}/${name}`, signal)
  }

  /** The names that a hold keeps, in order, from `start` on. */
  async *names(id: string, start: string, signal?: AbortSignal): AsyncGenerator<string> {
    const prefix = `${id}/`
    for await (const { key } of this.#kept.scan({ prefix, start: prefix + start, signal }))
      yield key.slice(prefix.length)
  }

  /** The uploads that live holds keep under the names of these references. */
  async uploads(rows: readonly Row<Reference>[], signal: AbortSignal): Promise<Set<string>> {
    const uploads = new Set<string>()
    for (const id of rows.length === 0 ? [] : await this.live(signal)) {
      const keys = rows.map(({ value }) => `${id}/${value.name}`)
      for (const { upload } of (await this.#kept.getMany(keys, signal)).values())
        uploads.add(upload)
    }
    return uploads
  }

  /** Ends the holds whose lease has expired, and deletes the records of all ended holds. */
  async collect(signal: AbortSignal): Promise<void> {
    const ids = await this.live(signal)
    const leases = await this.#leases.getMany(ids, signal)
    const expired = ids.filter((id) => !leases.has(id))
    if (expired.length > 0) await this.end(expired, signal)
    for await (const page of pagesOf(this.#kept.scan({ signal }))) {
      // Read after the records: a hold that is missing here has ended.
      const live = await this.live(signal)
      const keys = page.map(({ key }) => key)
      const garbage = keys.filter((key) => !live.some((id) => key.startsWith(`${id}/`)))
      await this.#kept.deleteMany(garbage, signal)
    }
  }
}
