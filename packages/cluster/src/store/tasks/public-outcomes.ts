// Warns if end users can call an outcome command, which is the `done` or `failed` command of a
// task. A user could then forge the outcome, for example to mark an unpaid order as paid.
//
// A store's definition does not list its outcome commands, so they are found in two ways. At
// startup, the source code of the commands is searched for string literals after `done:` and
// `failed:`. Later, each task's outcome commands are checked when the task starts.
import type { Logger } from '@quorate/core'
import type { StoreSpec } from '../spec.ts'

const OUTCOME_OPTION = /\b(?:done|failed)['"]?\s*:\s*(['"`])(.+?)\1/g

type Gateway = { readonly spec: StoreSpec }

const served = new WeakMap<Gateway, { readonly logger: Logger; readonly seen: Set<string> }>()

/**
 * Enables the warning for a store, and scans the source code of its commands. Call this function
 * when the host starts to let end users call the store.
 */
export function watchOutcomeCommands(gateway: Gateway, logger: Logger): void {
  served.set(gateway, { logger, seen: new Set() })
  const names = Object.values(gateway.spec.program.commands)
    .map(String)
    .filter((source) => /\btask\b/.test(source))
    .flatMap((source) => Array.from(source.matchAll(OUTCOME_OPTION), (match) => match[2]))
  checkOutcomeCommands(gateway, names)
}

/**
 * Logs a warning for each of the named commands that end users can call, at most once per command.
 */
export function checkOutcomeCommands(
  gateway: Gateway,
  names: readonly (string | undefined)[],
): void {
  const watch = served.get(gateway)
  if (watch === undefined) return
  const { name: store, program } = gateway.spec
  for (const command of names) {
    if (command === undefined || watch.seen.has(command)) continue
    watch.seen.add(command)
    if (!Object.hasOwn(program.commands, command) || program.internal.includes(command)) continue
    const message = `end users can call "${command}", and so forge the outcome of a task: list it in the option internal`
    watch.logger.warn({ alarm: 'outcome-command', store, command }, message)
  }
}
