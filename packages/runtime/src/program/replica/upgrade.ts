// Upgrades a group from the replication scheme of release 0.2.0. That release logs the commands
// themselves, and every replica runs them. This is called replay. The upgrade switches the group to
// effects: one host runs each command, and logs only the resulting changes and response.
import { QuorateError, decodeUtf8, encodeUtf8, membersOf } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import type { SnapshotPolicy } from '../../api/host.ts'
import { releaseOf } from '../../compat/releases.ts'
import { newFields } from '../../json/new-fields.ts'
import type { ProgramContext } from './context.ts'
import type { Result } from '../batches/executor.ts'
import { NOT_REPLAYED } from '../state/machine.ts'
import type { ProgramMachine } from '../state/machine.ts'
import { catchUp, declare } from '../batches/proposer.ts'

/**
 * Resolves with a host that prevents the switch to effects, or with `undefined` if there is none. A
 * host of release 0.2.0 always prevents the switch. An unresponsive host might run that release, so
 * it prevents the switch too if the group has already replayed commands. A new group ignores
 * unresponsive hosts, so that one stopped host cannot force the group to use replay.
 */
export async function blockingHost(context: ProgramContext): Promise<NodeId | undefined> {
  const { host, replica, machine, candidates } = context
  const hosts = [...membersOf(replica.consensus().membership), ...(candidates?.() ?? [])]
  const releases = await Promise.all(hosts.map((id) => releaseOf(host, id)))
  const isReplayed = machine.ledger === undefined && machine.version > 0
  return (
    hosts[releases.indexOf('old')] ?? (isReplayed ? hosts[releases.indexOf('silent')] : undefined)
  )
}

/**
 * Whether {@link upgradeStep} has work left, even if that work must wait until other hosts are
 * upgraded.
 */
export function needsUpgrade({ ledger, version, replayedUntil }: ProgramMachine): boolean {
  return ledger === undefined ? version > 0 : replayedUntil !== undefined
}

/**
 * Performs the next step of the upgrade. The first step switches the group to effects, once all
 * hosts support effects. In the second step, each replica takes a snapshot in order to remove the
 * replayed commands from its log.
 */
export async function upgradeStep(context: ProgramContext): Promise<void> {
  const { machine, replica } = context
  const { replayedUntil } = machine
  if (machine.ledger !== undefined) {
    if (replayedUntil === undefined || (await replica.takeSnapshot()) < replayedUntil) return
    machine.replayedUntil = undefined
    // The state may lack fields that the application's initial state (`initial`) has. Release 0.2.0
    // did not record `initial`, so it is unknown whether such a field is new or was deleted by a
    // command. Report the missing fields instead of adding them.
    const fields = newFields(machine.state, machine.ledger?.initial).map(([path, key]) =>
      [...path, key].join('.'),
    )
    if (fields.length > 0)
      context.host.logger.error(
        { ...context.logFields, fields: fields.slice(0, 10) },
        'a state of release 0.2.0 lacks fields of initial: unless commands have deleted them, add them by a command',
      )
  } else if ((await blockingHost(context)) === undefined) {
    await catchUp(context)
    if (needsUpgrade(machine) && machine.ledger === undefined) await declare(context)
  }
}

/**
 * Returns a snapshot policy that keeps no log entries from before the switch to effects. If such
 * entries were kept, a new replica would replay them, possibly with different code and different
 * results.
 */
export function snapshotPolicyOf(
  machine: ProgramMachine,
  given: SnapshotPolicy = {},
): SnapshotPolicy {
  return {
    ...given,
    get keepEntries() {
      return machine.replayedUntil === undefined ? given.keepEntries : 0
    },
  }
}

/** Proposes the requests instead of their effects, so that every replica runs them. */
export async function proposeForReplay(
  context: ProgramContext,
  requests: readonly string[],
  options: CallOptions,
): Promise<readonly Result[]> {
  const { replica, machine, entryPrefix = '', name } = context
  if (machine.program.hasContext) {
    const message = `${name} waits for host ${await blockingHost(context)}: start it with a release of Quorate after 0.2.0, or remove it`
    throw new QuorateError('UNAVAILABLE', message)
  }
  const results = requests.map(async (request) => {
    const entry = encodeUtf8(entryPrefix + request)
    const how = { ...options, forward: true }
    const response = decodeUtf8(await replica.propose(entry, how))
    if (response !== NOT_REPLAYED) return response
    throw new QuorateError('PROPOSAL_DROPPED', `${name} has just been upgraded`)
  })
  return Promise.all(results.map((result) => result.catch((error: Error) => error)))
}
