// Bugs in changes to the placement and retention of topics.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'topics-empty-host',
    file: 'packages/quorate/src/server/permissions/connection-access.ts',
    find: 'this.#users.isConfirmed ? decide() : this.#users.confirm().then(decide)',
    replace: 'decide()',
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
]
