// The files that a repair leaves in a directory. Both list the numbers of groups.
//
// A group whose records were all lost leaves no trace in the log, and its host would bootstrap it again as if it had
// never voted there. `repaired` prevents that. A salvaged log shows no loss either, so the file lists the uncertain
// groups for the next salvage. The operator deletes it.
//
// `rolled-back` lists the groups that may have lost a vote or their last entries, each until its host has acted on that.
import type { Fs } from '../files/fs.ts'
import { readFully, writeAll } from '../files/fs.ts'
import { REPAIRED_FILE, ROLLED_BACK_FILE } from './layout.ts'

const NUMBER_BYTES = 4
/** Groups are numbered from 1. */
const NO_GROUP = 0
/** A cut cannot list the groups of a log that has earlier damage, so the next start does. */
const EVERY_GROUP = 0xffff_ffff

/** Makes the files durable, with further uncertain groups. A salvage calls this before it changes the log or `meta`. */
export function markRepaired(fs: Fs, directory: string, uncertain: readonly number[] = []): void {
  addNumbers(fs, directory, REPAIRED_FILE, uncertain)
  if (uncertain.length > 0) addNumbers(fs, directory, ROLLED_BACK_FILE, uncertain)
}

/** Makes the files durable before a cut, which rolls back every group. */
export function markCut(fs: Fs, directory: string): void {
  markRepaired(fs, directory)
  addNumbers(fs, directory, ROLLED_BACK_FILE, [EVERY_GROUP])
}

/** The numbers of the groups that earlier salvages reported as uncertain. A corrupt number only adds such a group. */
export function uncertainGroups(fs: Fs, directory: string): readonly number[] {
  return readNumbers(fs, directory, REPAIRED_FILE)
}

/** Whether a directory has the file `repaired`. */
export function isRepaired(fs: Fs, directory: string): boolean {
  return fs.readdir(directory).includes(REPAIRED_FILE)
}

/** The file `rolled-back` of an open storage. */
export class RolledBackList {
  readonly #fs: Fs
  readonly #path: string
  /** The place of each number in the file. */
  readonly #places: Map<number, number>

  /** @param stored - the groups of the log, before any is added */
  constructor(fs: Fs, directory: string, stored: ReadonlySet<number>) {
    this.#fs = fs
    this.#path = `${directory}/${ROLLED_BACK_FILE}`
    let numbers = readNumbers(fs, directory, ROLLED_BACK_FILE)
    if (numbers.includes(EVERY_GROUP))
      numbers = addNumbers(fs, directory, ROLLED_BACK_FILE, [...stored])
    this.#places = new Map(numbers.map((number, at) => [number, at]))
    this.#places.delete(NO_GROUP)
    // A later group may get the number of one that a repair has dropped.
    for (const number of this.#places.keys()) if (!stored.has(number)) this.delete(number)
  }

  has(number: number): boolean {
    return this.#places.has(number)
  }

  /** Durable when it returns. */
  delete(number: number): boolean {
    const at = this.#places.get(number)
    if (at === undefined) return false
    const file = this.#fs.open(this.#path, 'r+')
    try {
      writeAll(file, new Uint8Array(NUMBER_BYTES), at * NUMBER_BYTES)
      file.sync()
    } finally {
      file.close()
    }
    return this.#places.delete(number)
  }
}

/** Returns all numbers of the file. */
function addNumbers(
  fs: Fs,
  directory: string,
  name: string,
  added: readonly number[],
): readonly number[] {
  const listed = readNumbers(fs, directory, name)
  const known = new Set(listed)
  // Listed numbers are rewritten in place: after a failed sync, they may be readable without being on the disk.
  const numbers = [...listed, ...added.filter((number) => !known.has(number))]
  const view = new DataView(new ArrayBuffer(numbers.length * NUMBER_BYTES))
  for (const [at, number] of numbers.entries()) view.setUint32(at * NUMBER_BYTES, number, true)
  const file = fs.open(`${directory}/${name}`, fs.readdir(directory).includes(name) ? 'r+' : 'wx+')
  try {
    writeAll(file, new Uint8Array(view.buffer), 0)
    file.sync()
  } finally {
    file.close()
  }
  fs.syncDir(directory)
  return numbers
}

function readNumbers(fs: Fs, directory: string, name: string): readonly number[] {
  if (!fs.readdir(directory).includes(name)) return []
  const file = fs.open(`${directory}/${name}`, 'r')
  try {
    const bytes = new Uint8Array(file.size())
    const length = Math.floor(readFully(file, bytes, 0) / NUMBER_BYTES)
    const view = new DataView(bytes.buffer)
    return Array.from({ length }, (_, at) => view.getUint32(at * NUMBER_BYTES, true))
  } finally {
    file.close()
  }
}
