// Reads from the registry through npm, so that its settings and login apply.
import { spawnSync } from 'node:child_process'

/** On Windows, npm is a batch file. */
export const shell = process.platform === 'win32'

/**
 * The result of an npm command that reads from the registry, or `undefined` if the registry has no such thing.
 * @param {readonly string[]} args
 * @param {string} cwd
 * @returns {any}
 * @throws if the registry does not say
 */
export function askRegistry(args, cwd) {
  const { status, stdout, stderr, error } = spawnSync('npm', [...args, '--json'], {
    cwd,
    shell,
    encoding: 'utf8',
  })
  // npm prints nothing for a field that a package lacks.
  if (status === 0) return JSON.parse(stdout.trim() || 'null')
  if (/"code": "E404"/.test(stdout)) return undefined
  throw error ?? new Error(`npm ${args.slice(0, 2).join(' ')} failed:\n${stderr}`)
}
