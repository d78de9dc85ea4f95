// Bugs in the rights and changes of topics.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'topics-unchecked',
    file: 'packages/quorate/src/server/permissions/connection-access.ts',
    find: 'if (refusal !== undefined) throw refusal',
    replace: '',
    breaks: 'A call on a topic needs its right.',
    killedBy: [
      {
        file: 'packages/quorate/test/server/topics/topics.test.ts',
        name: 'needs its right',
      },
    ],
  },
  {
    id: 'topics-empty-host',
    file: 'packages/quorate/src/server/permissions/connection-access.ts',
    find: '    await this.#users.confirm()\n',
    replace: '',
    breaks: 'A host on an empty disk serves no topics before it knows of the users.',
    killedBy: [
      {
        file: 'packages/quorate/test/server/topics/topics.test.ts',
        name: 'knows of no users',
      },
    ],
  },
  {
    id: 'topics-old-retention',
    file: 'packages/log/src/compat/catalog.ts',
    find: 'changedRetention(retention, command.retention)',
    replace: 'changedRetention(retention, {})',
    breaks: 'A longer retention keeps records in running partitions.',
    killedBy: [
      {
        file: 'packages/log/test/changes.test.ts',
        name: 'changed retention',
      },
    ],
  },
  {
    id: 'topics-change-beside-old-hosts',
    file: 'packages/log/src/compat/fixed-placement.ts',
    find: 'this.#requireSupport(this.hosts(),',
    replace: 'this.#requireSupport([],',
    breaks: 'No command reaches a host that would stop at it.',
    killedBy: [
      {
        file: 'packages/log/test/changes.test.ts',
        name: 'do not know',
      },
    ],
  },
  {
    id: 'topics-read-whole-map',
    file: 'packages/quorate/src/server/permissions/known-users.ts',
    find: '(await admin.users(options)).length > 0',
    replace: '(await admin.placement(options)).users !== undefined',
    breaks: 'Topics are served where the shard map is too large for a short read.',
    killedBy: [
      { file: 'packages/quorate/test/server/topics/topics.test.ts', name: 'knows of no users' },
    ],
  },
]
