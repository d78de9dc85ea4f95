// Bugs in lifetimes that are changed and kept, and in the rule by which new commands wait for old hosts.
import type { Mutant } from '../src/mutant.ts'

const model = 'packages/kv/test/machine/model.test.ts'
const features = 'packages/kv/test/features.test.ts'
const longHistory = 'packages/kv/test/long-history.test.ts'
const keyspace = 'packages/kv/src/machine/keyspace.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-lifetimes-keep-removes',
    file: keyspace,
    find: 'const expiresMs = stored?.expiresMs ?? 0\n      staged.set(key, storedOf(op.value',
    replace: 'const expiresMs = 0\n      staged.set(key, storedOf(op.value',
    breaks: 'A write that keeps the lifetime of a key does not make it unlimited.',
    killedBy: [{ file: model, name: 'does what a map does' }],
  },
  {
    id: 'kv-lifetimes-touch-same-version',
    file: keyspace,
    find: 'staged.set(key, touched(stored, revision, expiryOf',
    replace: 'staged.set(key, touched(stored, stored.version, expiryOf',
    breaks: 'A touch has a version, by which a shard that receives the key notices it.',
    killedBy: [{ file: model, name: 'does what a map does' }],
  },
  {
    id: 'kv-lifetimes-beside-old-hosts',
    file: 'packages/kv/src/store/shard-replica.ts',
    find: 'if (refusal !== undefined) this.#refuse(respond, refusal)',
    replace: "if (refusal?.code === 'CLOSED') this.#refuse(respond, refusal)",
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
    file: 'packages/kv/src/store/features.ts',
    find: 'retryable: isSilent && !isAway',
    replace: 'retryable: isSilent',
    breaks: 'A command that waits in vain for a host that is down is refused within a second.',
    killedBy: [{ file: features, name: 'refused for good' }],
  },
  {
    id: 'kv-lifetimes-no-time-to-connect',
    file: 'packages/kv/src/store/features.ts',
    find: 'until - clock.now()',
    replace: '0',
    breaks: 'A host that has just started gets time to connect before a new command is refused.',
    killedBy: [{ file: 'packages/kv/test/store/status.test.ts', name: 'connects in time' }],
  },
  {
    id: 'kv-lifetimes-known-to-one-host',
    file: 'packages/kv/src/store/features.ts',
    find: 'return [...FEATURES, ...others]',
    replace: 'return FEATURES',
    breaks: 'A leader learns from other hosts that one which is down knows a new command.',
    killedBy: [{ file: features, name: 'also to another host' }],
  },
  {
    id: 'kv-lifetimes-history-of-removed',
    file: 'packages/kv/src/machine/history.ts',
    find: 'while (oldBytes > limits.bytesMax) strip()',
    replace: '',
    breaks: 'The history for watches stays within its bytes, also where large values are removed.',
    killedBy: ['packages/kv/test/history.test.ts'],
  },
  {
    id: 'kv-lifetimes-removals-end-watches',
    file: 'packages/kv/src/machine/history.ts',
    find: 'while (oldBytes > limits.bytesMax) strip()',
    replace: 'while (oldBytes > limits.bytesMax) drop()',
    breaks: 'No watch ends because large values are removed or replaced.',
    killedBy: ['packages/kv/test/history.test.ts'],
  },
  {
    id: 'kv-lifetimes-watch-of-longer-keys',
    file: 'packages/kv/src/store/watching.ts',
    find: 'handover !== undefined || equalBytes(key, prefix)',
    replace: 'handover !== undefined || key.length >= prefix.length',
    breaks: 'A watch of one key shows no other, also where a host of the first release answers.',
    killedBy: [{ file: features, name: 'a single key' }],
  },
  {
    id: 'kv-lifetimes-unknown-previous',
    file: 'packages/kv/src/store/watching.ts',
    find: 'if (before === true && page.changes.some(lacksBefore))',
    replace: 'if (before === false && page.changes.some(lacksBefore))',
    breaks: 'A watch never says that there was nothing where it does not know.',
    killedBy: [{ file: features, name: 'a single key' }],
  },
  {
    id: 'kv-lifetimes-history-not-saved',
    file: 'packages/kv/src/machine/shard-machine.ts',
    find: 'history: hasHistory ? this.history.capture() : undefined',
    replace: 'history: undefined',
    breaks: 'A watch that was away for long resumes after all hosts were restarted.',
    killedBy: [{ file: longHistory, name: 'lets a watch resume' }],
  },
]
