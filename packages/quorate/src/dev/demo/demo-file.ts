// demo.json records what the console has changed about a demo, so that the next start continues with it. Replacing
// the file is the commit point of a swap.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { consensusChoices, storageChoices } from '../../host/choices.ts'
import { replaceFile } from '../../membership/small-file.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import type { Parts } from './demo-view.ts'
import { PART_NAMES } from './part-names.ts'

/** Hosts are named by letters. */
export const HOSTS_MAX = 26

/** The current cluster of a demo. */
export interface DemoFile extends Omit<Parts, 'partitioner'> {
  /** The algorithm after a live swap. Hosts still start with `consensus`, which created the cluster. */
  readonly algorithm?: string | undefined
  /** Default: as the flag `--shards` says. */
  readonly partitioner?: string | undefined
  /** The flags that the demo was first started with. */
  readonly layout: string
  readonly generation: number
  /** The names of the initial members, and of the hosts that have joined. */
  readonly initial: readonly string[]
  readonly added: readonly string[]
  readonly hasServices: boolean
  /** The hosts that an unfinished storage swap has reached. */
  readonly swapped?: Readonly<Record<string, HostPlace>> | undefined
}

/** Where a host keeps its data. */
export type HostPlace = Pick<DemoFile, 'storage' | 'generation'>

/** The place of a host, which differs from that of its cluster during a storage swap. */
export function placeOf(file: DemoFile, id: string): HostPlace {
  return file.swapped?.[id] ?? file
}

/**
 * The cluster that can start after all hosts have stopped. A swap to memory that has reached only one host has lost
 * nothing. Any other cluster with hosts in memory starts empty, with all of its hosts as initial members.
 */
export function afterStop(file: DemoFile): DemoFile {
  const inMemory = Object.values(file.swapped ?? {}).filter(({ storage }) => storage === 'memory')
  if (file.storage !== 'memory' && inMemory.length <= 1) return file
  const initial = [...file.initial, ...file.added]
  const consensus = file.algorithm ?? file.consensus
  return { ...file, ...inMemory[0], consensus, initial, added: [], swapped: undefined }
}

/** The directory of a cluster's hosts. */
export function directoryOf(data: string, generation: number): string {
  return generation === 0 ? data : join(data, `swap-${generation}`)
}

/** The path of the file in a data directory. */
export function demoFilePath(data: string): string {
  return join(data, 'demo.json')
}

/** The directory of the current hosts: `data` itself, unless it holds a demo that was swapped. */
export async function currentDirectory(data: string): Promise<string> {
  return directoryOf(data, (await readDemoFile(demoFilePath(data)))?.generation ?? 0)
}

/** Writes the file atomically. */
export function writeDemoFile(path: string, file: DemoFile): Promise<void> {
  return replaceFile(path, `${JSON.stringify(file, null, 2)}\n`)
}

/**
 * Reads the file; `undefined` if there is none.
 *
 * @throws CommandEnd `config` if it is damaged
 */
export async function readDemoFile(path: string): Promise<DemoFile | undefined> {
  try {
    const file = JSON.parse((await readFile(path, 'utf8')).trim()) as DemoFile
    const isValid =
      typeof file.layout === 'string' &&
      typeof file.hasServices === 'boolean' &&
      Object.hasOwn(consensusChoices, file.consensus) &&
      Object.hasOwn(consensusChoices, file.algorithm ?? file.consensus) &&
      Object.hasOwn(PART_NAMES.partitioner, file.partitioner ?? 'hash') &&
      [file, ...Object.values(file.swapped ?? {})].every(
        ({ storage, generation }) =>
          Object.hasOwn(storageChoices, storage) && Number.isSafeInteger(generation),
      ) &&
      file.initial.length > 0 &&
      [file.initial, file.added].every((ids) => ids.every((id) => /^[a-z]$/.test(id)))
    if (isValid) return file
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
  }
  throw new CommandEnd(
    'config',
    `${path} is damaged: repair it, or remove it to return to the cluster before the first swap`,
  )
}
