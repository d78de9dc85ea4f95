// The file that records which hosts to start, and with which parts.
import { existsSync, promises as fs } from 'node:fs'
import type { Link } from './links.ts'
import { data, fail } from './options.ts'
import type { Choice, StorageName } from './setup.ts'

const file = `${data}/cluster.json`

export interface ClusterRecord {
  /** The parts that the user chose last. A start completes the swap to them. */
  choice: Choice
  /** The hosts that created the cluster. */
  members: string[]
  /** The current hosts, each with its storage. */
  hosts: Record<string, StorageName>
  /** How many hosts there have ever been. No ID is used twice. */
  hostsNamed: number
  /** The fingerprint of a `rangeTable`, whose split keys the cluster does not compare. */
  ranges?: string | undefined
  /** The number of shards in `compose.ts`, and after the last reshard. It applies only when the cluster is created again. */
  resharded?: { from: number; to: number } | undefined
  /** All links, while the hosts do not have them on disk. A start adds them to a new cluster. */
  links?: Link[] | undefined
}

export async function readRecord(): Promise<ClusterRecord | undefined> {
  return existsSync(file) ? JSON.parse(await fs.readFile(file, 'utf8')) : undefined
}

/** Replaces the file atomically. If this rejects, the file is unchanged. */
export async function writeRecord(record: ClusterRecord): Promise<void> {
  await using directory = await fs.open(data)
  await fs.writeFile(`${file}.new`, JSON.stringify(record), { flush: true })
  await fs.rename(`${file}.new`, file)
  if (process.platform !== 'win32') await directory.sync().catch(fail)
}
