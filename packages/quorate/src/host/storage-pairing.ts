// A storage other than the default holds only a part of a host's data; the rest is in the data directory. Both carry
// one token, so that neither is used without the other (ADR 80).
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import type { HostStorage, Logger } from '@quorate/core'
import { decodeUtf8, encodeUtf8, QuorateError } from '@quorate/core'
import { readHostRecord, writeHostRecord } from '@quorate/runtime/internal'
import { replaceFile } from '../membership/small-file.ts'
import { idOf, invalid } from './checks.ts'
import type { StartOptions } from './start-options.ts'
import { PROGRAM_WORDING } from './wording.ts'

/** The file in the host directory. It has no extension, so that file watchers such as nodemon ignore it. */
const FILE = 'STORAGE'
const RECORD = 'quorate-data-directory'

interface Pairing {
  /** A value of `--storage`, or `custom`. */
  readonly storage: string
  readonly token: string
  /** Counted in the storage first, so a lower count there shows an older copy. */
  readonly starts: number
}

/** Whether a host directory belongs to a storage other than the default. */
export function isPaired(directory: string): boolean {
  return existsSync(join(directory, FILE))
}

/** Whether a host has stored anything in its directory, with any storage. */
export function isUsed(directory: string): boolean {
  return isPaired(directory) || existsSync(join(directory, 'log'))
}

/** The name of the storage that a host directory was used with; `undefined` if it is unused. */
export async function storedStorage(directory: string): Promise<string | undefined> {
  return (await readPairing(directory))?.storage ?? (isUsed(directory) ? 'fs' : undefined)
}

/** The name of the storage that the options choose. */
export function chosenStorage(options: StartOptions): string {
  const { data, storage, isVolatile, storageName = isVolatile ? 'memory' : 'fs' } = options
  if (storage === undefined) return storageName
  // An fsStorage in the host directory is the default storage with other options.
  const directory = 'recovery' in storage && 'directory' in storage && storage.directory
  if (data === undefined || typeof directory !== 'string') return 'custom'
  return resolve(directory) === resolve(data, idOf(options)) ? 'fs' : 'custom'
}

/** Whether the options combine `data` with a durable storage other than the default. */
export function needsPairing(options: StartOptions): boolean {
  return options.data !== undefined && !['fs', 'memory'].includes(chosenStorage(options))
}

/**
 * Refuses another storage than the host directory was used with, before that storage creates anything.
 *
 * @throws QuorateError `INVALID_OPTIONS`, `STORAGE_CORRUPT`
 */
export async function checkStorageChoice(options: StartOptions): Promise<void> {
  const { data, wording = PROGRAM_WORDING } = options
  if (data === undefined) return
  const id = idOf(options)
  const [stored, chosen] = [await storedStorage(join(data, id)), chosenStorage(options)]
  // Memory storage is refused only if it would create a store, by `checkDirectory`.
  if (stored === undefined || stored === chosen || chosen === 'memory') return
  // A program and the command may mean the same storage: the token decides.
  if (stored !== 'fs' && chosen !== 'fs') return
  const ofProgram = stored === 'custom' || wording === PROGRAM_WORDING
  const option = stored === 'fs' ? 'omit the option storage' : 'pass that storage to openStore'
  throw new QuorateError(
    'INVALID_OPTIONS',
    `host ${id} in ${data} was created with ${stored} storage, not ${chosen} storage; ${ofProgram ? option : `start it with ${wording.option('storage', stored)}`}`,
    { details: { mismatch: 'storage' } },
  )
}

/**
 * Refuses an open storage that does not belong to the host directory. Changes nothing.
 *
 * @param directory - `undefined` without `data`
 * @throws QuorateError `INVALID_OPTIONS`, `STORAGE_CORRUPT`
 */
export async function checkPairing(
  storage: HostStorage,
  directory: string | undefined,
): Promise<void> {
  const bytes = await readHostRecord(storage, RECORD)
  const record = bytes && parsePairing(decodeUtf8(bytes), 'the pairing record of the storage')
  if (directory === undefined) {
    if (record === undefined) return
    throw invalid('this storage was used with a data directory: also pass data, as before')
  }
  const file = await readPairing(directory)
  const reset = `delete ${directory} and start with an empty storage: the host recovers from its peers`
  if (record === undefined) {
    // A repair may have dropped the record.
    if (file === undefined || storage.mayLackGroups === true) return
    throw new QuorateError(
      'INVALID_OPTIONS',
      `the storage is empty or does not belong to ${directory}: use the original storage. If it is lost, ${reset}. A store without other replicas needs a backup`,
      // A program may have replaced one storage with another on purpose.
      { details: { mismatch: file.storage === 'custom' ? 'storage' : undefined } },
    )
  }
  const override = `If there is no other replica or backup, accept the loss by writing "${format(record)}" to ${join(directory, FILE)}`
  if (file === undefined) {
    // The first start has ended between its two writes.
    if (storage.groups().length === 1) return
    throw invalid(
      `the storage was used with a data directory, but ${join(directory, FILE)} is missing: use the original directory. If it is lost, ${reset}. ${override}`,
    )
  }
  if (record.token !== file.token)
    throw invalid(
      `the storage belongs to another data directory than ${directory}: check both paths`,
    )
  if (record.starts < file.starts)
    throw invalid(
      `the storage is an older copy than ${directory}: use the current storage. If it is lost, ${reset}. ${override}`,
    )
}

/** Records this start in the storage and in the host directory, after {@link checkPairing}. */
export async function pairStorage(
  storage: HostStorage,
  options: StartOptions,
  logger: Logger,
): Promise<void> {
  const chosen = chosenStorage(options)
  if (options.data === undefined || !needsPairing(options)) return
  const directory = join(options.data, idOf(options))
  const before = await readPairing(directory)
  const text = format({
    storage: chosen === 'custom' ? (before?.storage ?? chosen) : chosen,
    token: before?.token ?? randomUUID(),
    starts: (before?.starts ?? 0) + 1,
  })
  try {
    await writeHostRecord(storage, RECORD, encodeUtf8(text))
    await replaceFile(join(directory, FILE), `${text}\n`)
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    const isFull = code === 'NO_SPACE' || code === 'ENOSPC'
    // A host must be able to start on a full disk.
    if (isFull && before !== undefined)
      return logger.warn({ error: cause }, 'the disk is full: this start was not counted')
    const problem = `cannot pair the storage with ${directory}: ${message}`
    throw new QuorateError(isFull ? 'NO_SPACE' : 'STORAGE_FAILED', problem, { cause })
  }
}

async function readPairing(directory: string): Promise<Pairing | undefined> {
  if (!isPaired(directory)) return undefined
  const path = join(directory, FILE)
  const text = await readFile(path, 'utf8').catch((cause: Error) => {
    throw new QuorateError('STORAGE_FAILED', `${path} cannot be read: ${cause.message}`, { cause })
  })
  return parsePairing(text, path)
}

function parsePairing(text: string, source: string): Pairing {
  const [, storage, token, starts] = /^(\w+) ([\da-f-]{36}) (\d{1,15})$/.exec(text.trim()) ?? []
  if (storage && token) return { storage, token, starts: Number(starts) }
  throw new QuorateError(
    'STORAGE_CORRUPT',
    `${source} is damaged: remove it and start again, and the error shows its correct content`,
  )
}

function format({ storage, token, starts }: Pairing): string {
  return `${storage} ${token} ${starts}`
}
