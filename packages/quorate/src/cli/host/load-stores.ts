// Imports the modules of `--stores`, and collects the store definitions that they export.
import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { StoreDefinition } from '@quorate/cluster'
import { isStoreDefinition, specOf } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'

/**
 * The definitions of all files, each once.
 *
 * @throws QuorateError `INVALID_OPTIONS` if a file is missing, cannot be imported or exports no definition
 */
export async function loadStores(files: readonly string[]): Promise<readonly StoreDefinition[]> {
  const definitions: StoreDefinition[] = []
  for (const path of files.map((file) => resolve(file))) {
    const exports = await importFile('--stores', path)
    // The default export may be a list, or all exports of a CommonJS module.
    const values = [...Object.values(exports), ...Object.values(exports['default'] ?? {})]
    const found = values.flat().filter(isStoreDefinition)
    if (found.length === 0)
      throw invalid(
        '--stores',
        `${path} exports no store: write "export const NAME = defineStore({ … })"`,
      )
    definitions.push(...found)
  }
  // A module may export a definition for clients, and the same definition with tasks for hosts.
  const implemented = new Set(definitions.map(specOf).map(({ tasks, program }) => tasks && program))
  return [...new Set(definitions)].filter((definition) => {
    const { tasks, program } = specOf(definition)
    return tasks !== undefined || !implemented.has(program)
  })
}

/** Imports the module that a flag names. */
export async function importFile(flag: string, path: string): Promise<Record<string, unknown>> {
  const stats = await stat(path).catch((cause: NodeJS.ErrnoException) => {
    throw invalid(flag, cause.code === 'ENOENT' ? `${path} does not exist` : cause.message, cause)
  })
  if (!stats.isFile()) throw invalid(flag, `${path} must be a file: name each module`)
  // The module may connect much later, after an upgrade has replaced the files.
  await import('../../client/node-clients.ts')
  try {
    return (await import(pathToFileURL(path).href)) as Record<string, unknown>
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw invalid(flag, `cannot import ${path}: ${reason}${remedyOf(cause, reason)}`, cause)
  }
}

function remedyOf(error: unknown, reason: string): string {
  const { code } = Object(error) as { readonly code?: unknown }
  if (code === 'ERR_UNKNOWN_FILE_EXTENSION' && /"\.[cm]?ts"/.test(reason))
    return `; Node ${process.versions.node} does not load TypeScript: compile the module to JavaScript, or use Node 22.18 or later`
  if (/TYPESCRIPT_SYNTAX|TYPE_STRIPPING/.test(String(code)))
    return '; compile the module to JavaScript'
  if (reason.startsWith('Cannot find package')) return "; install it in the module's project"
  return error instanceof SyntaxError ? '; run the file with node to see the line' : ''
}

function invalid(flag: string, problem: string, cause?: unknown): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `${flag}: ${problem}`, { cause })
}
