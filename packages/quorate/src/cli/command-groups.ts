// Which module has which commands. One that is named is loaded alone: `quorate get` neither reads nor
// runs the code of servers and simulators.
import type { Command } from 'commander'

/** Commands that are loaded together. */
export interface CommandGroup {
  /** What the help shows them under. */
  readonly heading: string
  readonly names: readonly string[]
  /** Resolves with what adds them to the program. */
  load(): Promise<(program: Command) => void>
}

const RUN = 'Run a cluster:'
const USE = 'Read and write data:'
const LOOK_AFTER = 'Operate a cluster:'
const LOOK_INTO = 'Check and simulate:'

/** Every command, in the order of the help. */
export const commandGroups: readonly CommandGroup[] = [
  {
    heading: RUN,
    names: ['demo'],
    load: () => import('./host/demo.ts').then(({ addDemo }) => addDemo),
  },
  {
    heading: RUN,
    names: ['kill', 'restart', 'pause', 'resume'],
    load: () => import('./host/demo-hosts.ts').then(({ addDemoHosts }) => addDemoHosts),
  },
  {
    heading: RUN,
    names: ['serve'],
    load: () => import('./host/serve.ts').then(({ addServe }) => addServe),
  },
  {
    heading: RUN,
    names: ['config'],
    load: () => import('./host/config.ts').then(({ addConfig }) => addConfig),
  },
  {
    heading: RUN,
    names: ['cert'],
    load: () => import('./host/cert.ts').then(({ addCert }) => addCert),
  },
  {
    heading: RUN,
    names: ['node'],
    load: () => import('./host/node.ts').then(({ addNode }) => addNode),
  },
  {
    heading: USE,
    names: ['put', 'get', 'del', 'scan', 'count'],
    load: () => import('./data/client.ts').then(({ addClientCommands }) => addClientCommands),
  },
  {
    heading: USE,
    names: ['txn'],
    load: () => import('./data/txn.ts').then(({ addTransaction }) => addTransaction),
  },
  {
    heading: USE,
    names: ['watch'],
    load: () => import('./data/watch.ts').then(({ addWatch }) => addWatch),
  },
  {
    heading: USE,
    names: ['topic'],
    load: () => import('./topics/topic.ts').then(({ addTopic }) => addTopic),
  },
  {
    heading: USE,
    names: ['blob'],
    load: () => import('./blobs/blob.ts').then(({ addBlob }) => addBlob),
  },
  {
    heading: USE,
    names: ['stores'],
    load: () => import('./stores/stores.ts').then(({ addStores }) => addStores),
  },
  {
    heading: USE,
    names: ['lock'],
    load: () => import('./data/lock.ts').then(({ addLock }) => addLock),
  },
  {
    heading: USE,
    names: ['load', 'import'],
    load: () => import('./data/load.ts').then(({ addLoad }) => addLoad),
  },
  {
    heading: USE,
    names: ['export'],
    load: () => import('./data/export.ts').then(({ addExport }) => addExport),
  },
  {
    heading: LOOK_AFTER,
    names: ['status'],
    load: () => import('./cluster/status.ts').then(({ addStatus }) => addStatus),
  },
  {
    heading: LOOK_AFTER,
    names: ['top'],
    load: () => import('./top/top.ts').then(({ addTop }) => addTop),
  },
  {
    heading: LOOK_AFTER,
    names: ['verify'],
    load: () => import('./cluster/verify.ts').then(({ addVerify }) => addVerify),
  },
  {
    heading: LOOK_AFTER,
    names: ['backup', 'restore'],
    load: () => import('./data/backup.ts').then(({ addBackup }) => addBackup),
  },
  {
    heading: LOOK_AFTER,
    names: ['recover'],
    load: () => import('./host/recover.ts').then(({ addRecover }) => addRecover),
  },
  {
    heading: LOOK_AFTER,
    names: ['members', 'drain'],
    load: () => import('./cluster/members.ts').then(({ addMembers }) => addMembers),
  },
  {
    heading: LOOK_AFTER,
    names: ['replicas'],
    load: () => import('./cluster/replicas.ts').then(({ addReplicas }) => addReplicas),
  },
  {
    heading: LOOK_AFTER,
    names: ['user', 'token'],
    load: () => import('./users/users.ts').then(({ addUsers }) => addUsers),
  },
  {
    heading: LOOK_AFTER,
    names: ['leaders'],
    load: () => import('./cluster/leaders.ts').then(({ addLeaders }) => addLeaders),
  },
  {
    heading: LOOK_AFTER,
    names: ['move', 'plan'],
    load: () => import('./cluster/moves.ts').then(({ addMoves }) => addMoves),
  },
  {
    heading: LOOK_INTO,
    names: ['check'],
    load: () => import('./tools/check.ts').then(({ addCheck }) => addCheck),
  },
  {
    heading: LOOK_INTO,
    names: ['sim'],
    load: () => import('./tools/sim.ts').then(({ addSim }) => addSim),
  },
  {
    heading: LOOK_INTO,
    names: ['chaos'],
    load: () => import('./tools/chaos.ts').then(({ addChaos }) => addChaos),
  },
  {
    heading: LOOK_INTO,
    names: ['store'],
    load: () => import('./host/store.ts').then(({ addStore }) => addStore),
  },
]
