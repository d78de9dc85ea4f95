// Stores a host record as the hard state of a group without a log, which every storage writes atomically.
import type {
  GroupAlgorithm,
  GroupId,
  HostStorage,
  LogIndex,
  LogStorage,
  WriteBatch,
} from '@quorate/core'
import type { GuardHandle } from '../api/guard.ts'
import { MEMBER_HISTORY } from '../members/member-history.ts'
import type { HistoryContext } from '../members/member-history.ts'
import { Exclusive } from '../time/exclusive.ts'
import { PEER_DISKS } from './peer-disks.ts'

const ALGORITHM: GroupAlgorithm = { name: 'host-record', format: 1 }

export function isHostRecord({ algorithm }: { readonly algorithm: GroupAlgorithm }): boolean {
  return algorithm.name === ALGORITHM.name
}

/** Reads the host record of the service `name` from an open storage. */
export async function readHostRecord(
  storage: HostStorage,
  name: string,
): Promise<Uint8Array | undefined> {
  if (!storage.groups().some(({ id }) => id === groupOf(name))) return undefined
  return withLog(storage, name, async (log) => (await log.load()).hardState)
}

/** Replaces the host record of the service `name` in an open storage; durable when it resolves. */
export function writeHostRecord(
  storage: HostStorage,
  name: string,
  record: Uint8Array,
): Promise<void> {
  return withLog(storage, name, async (log) => {
    await log.load()
    await log.write({ seq: 1, hardState: record, append: [] })
  })
}

/** The group that stores the disks of peers. It says nothing about this host's own past, so a disk with only it is empty. */
export const DISKS_GROUP: GroupId = groupOf(PEER_DISKS)

/** The name of the record in `history-record.ts`. */
export const GROUP_HISTORIES = 'quorate-histories'

/** Programs never asked for these groups, so `Host.stored` omits them. */
export const UNLISTED_GROUPS: readonly GroupId[] = [
  groupOf(MEMBER_HISTORY),
  groupOf(GROUP_HISTORIES),
  DISKS_GROUP,
]

/** The record of the disks of peers. Unlike {@link HostRecords}, it starts no periodic probes of the disk. */
export function disksRecord(storage: HostStorage): Pick<GuardHandle, 'read' | 'write'> {
  return {
    read: () => readHostRecord(storage, PEER_DISKS),
    write: (record) => writeHostRecord(storage, PEER_DISKS, record),
  }
}

/** The record of the member history, with its later changes as log entries. It starts no probes either. */
export function historyRecord(storage: HostStorage): Omit<HistoryContext, 'logger'> {
  const write = (batchOf: (lastIndex: LogIndex) => Omit<WriteBatch, 'seq'>): Promise<void> =>
    withLog(storage, MEMBER_HISTORY, async (log) => {
      const { lastIndex } = await log.load({ tailBytesMax: 0 })
      await log.write({ seq: 1, ...batchOf(lastIndex) })
    })
  return {
    async read() {
      if (!storage.groups().some(({ id }) => id === groupOf(MEMBER_HISTORY))) return []
      const { hardState, tail } = await withLog(storage, MEMBER_HISTORY, (log) => log.load())
      return hardState === undefined ? [] : [hardState, ...tail.map(({ payload }) => payload)]
    },
    append: (payload) =>
      write((last) => ({ append: [{ index: last + 1, epoch: 1, kind: 'command', payload }] })),
    replace: (hardState) =>
      hardState === undefined
        ? storage.drop(groupOf(MEMBER_HISTORY))
        : write((last) => ({ truncateFrom: last > 0 ? 1 : undefined, hardState, append: [] })),
  }
}

/** The host records of a running host. A record's group can be open only once, so calls take turns. */
export class HostRecords {
  readonly #storage: HostStorage
  readonly #onWrite: (write: Promise<void>) => void
  readonly #turns = new Exclusive()
  /** The first record that was found or written. */
  #probed: string | undefined

  constructor(storage: HostStorage, onWrite: (write: Promise<void>) => void) {
    this.#storage = storage
    this.#onWrite = onWrite
  }

  get canProbe(): boolean {
    return this.#probed !== undefined && this.#storage.supports.durable
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    const record = await this.#turns.run(() => readHostRecord(this.#storage, name))
    if (record !== undefined) this.#probed ??= name
    return record
  }

  write(name: string, record: Uint8Array): Promise<void> {
    this.#probed ??= name
    return this.#writing(() => writeHostRecord(this.#storage, name, record))
  }

  /** Writes a record again, to test the disk. */
  async probe(): Promise<void> {
    const name = this.#probed
    if (name === undefined || !this.canProbe || this.#storage.spaceLow) return
    await this.#writing(async () => {
      const record = await readHostRecord(this.#storage, name)
      if (record !== undefined) await writeHostRecord(this.#storage, name, record)
    })
  }

  #writing(job: () => Promise<void>): Promise<void> {
    const write = this.#turns.run(job)
    this.#onWrite(write)
    return write
  }
}

function groupOf(name: string): string {
  return `${name}-host`
}

async function withLog<T>(
  storage: HostStorage,
  name: string,
  work: (log: LogStorage) => Promise<T>,
): Promise<T> {
  const log = storage.group(groupOf(name), ALGORITHM)
  try {
    return await work(log)
  } finally {
    await log.close()
  }
}
