// Bugs in the rule by which new commands wait for old hosts.
import type { Mutant } from '../../src/mutant.ts'

const features = 'packages/kv/test/replica/features.test.ts'

/** Lets a mutant forget the failed puts of a key. */

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-lifetimes-beside-old-hosts',
    file: 'packages/kv/src/replica/shard/feature-gate.ts',
    find: 'refusal !== undefined',
    replace: "refusal?.code === 'CLOSED'",
    breaks: 'No command reaches a log that a host of the store cannot apply.',
    killedBy: [{ file: features, name: 'another host leads' }],
  },
  {
    id: 'kv-lifetimes-in-the-first-version',
    file: 'packages/kv/src/machine/command.ts',
    find: 'if (version !== versionOf(command)) throw',
    replace: 'if (version > versionOf(command)) throw',
    breaks: 'Replicas of two releases apply every command of the first version alike.',
    killedBy: [{ file: features, name: 'in the first version' }],
  },
  {
    id: 'kv-lifetimes-forgotten-by-snapshots',
    file: 'packages/kv/src/machine/shard-machine.ts',
    find: 'this.#hasNewerCommands = state.hasNewerCommands',
    replace: 'this.#hasNewerCommands = false',
    breaks: 'A host that is down stops no command that the store has used before.',
    killedBy: [{ file: features, name: 'once one of them has used them' }],
  },
  {
    id: 'kv-lifetimes-wait-for-a-host-that-is-down',
    file: 'packages/cluster/src/hosts/features.ts',
    find: 'retryable: isSilent && !isAway',
    replace: 'retryable: isSilent',
    breaks: 'A command that waits in vain for a host that is down is refused within a second.',
    killedBy: [{ file: features, name: 'refused for good' }],
  },
  {
    id: 'kv-lifetimes-no-time-to-connect',
    file: 'packages/cluster/src/hosts/features.ts',
    find: 'until - clock.now()',
    replace: '0',
    breaks: 'A host that has just started gets time to connect before a new command is refused.',
    killedBy: [{ file: 'packages/cluster/test/hosts/features.test.ts', name: 'connects in time' }],
  },
  {
    id: 'kv-lifetimes-known-to-one-host',
    file: 'packages/cluster/src/hosts/features.ts',
    find: '...facts, ...others]',
    replace: '...facts]',
    breaks: 'A leader learns from other hosts that one which is down knows a new command.',
    killedBy: [
      {
        file: 'packages/cluster/test/hosts/features.test.ts',
        name: 'are polled until a host responds',
      },
    ],
  },
  {
    id: 'kv-lifetimes-level-not-lowered',
    file: 'packages/cluster/src/hosts/feature-level.ts',
    find: 'lists.every((list)',
    replace: 'lists.slice(0, 1).every((list)',
    breaks: 'One older host lowers the feature level.',
    killedBy: [
      {
        file: 'packages/cluster/test/hosts/feature-level.test.ts',
        name: 'a downgraded host is down',
      },
    ],
  },
  {
    id: 'kv-lifetimes-kept-after-a-downgrade',
    file: 'packages/cluster/src/hosts/features.ts',
    find: "if (!reply.ok && !isQuorateError(errorOf(reply.error), 'MALFORMED')) return false",
    replace: "if (!reply.ok) return isQuorateError(errorOf(reply.error), 'MALFORMED')",
    breaks: 'No new command is proposed after a host was set back to the first release.',
    killedBy: ['packages/cluster/test/hosts/features.test.ts'],
  },
]
