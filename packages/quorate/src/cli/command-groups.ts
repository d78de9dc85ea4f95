// Which module has which commands, and their lines in the help. Only the module of a named command is loaded:
// `quorate get` does not compile servers and simulators, and `quorate --help` compiles no command.
import type { Command } from 'commander'

/** Commands that are loaded together. */
export interface CommandGroup {
  /** What the help shows them under. */
  readonly heading: string
  /** The summary of each command, by its usage. A test compares both with the command's definition. */
  readonly commands: Readonly<Record<string, string>>
  /** Resolves with what adds them to the program. */
  load(): Promise<(program: Command) => void>
}

/** Whether a group has the command of this name. */
export function hasCommand({ commands }: CommandGroup, name: string | undefined): boolean {
  return Object.keys(commands).some((usage) => usage.split(' ')[0] === name)
}

/** Lists a group's commands for the help and for suggestions, without loading them. They cannot be run. */
export function listCommands({ commands }: CommandGroup, program: Command): void {
  for (const [usage, summary] of Object.entries(commands)) program.command(usage).summary(summary)
}

const RUN = 'Run a cluster:'
const USE = 'Read and write data:'
const LOOK_AFTER = 'Operate a cluster:'
const LOOK_INTO = 'Check and simulate:'

/** Every command, in the order of the help. */
export const commandGroups: readonly CommandGroup[] = [
  {
    heading: RUN,
    commands: { 'demo [options]': 'run a cluster of several processes on this machine' },
    load: () => import('./host/demo.ts').then(({ addDemo }) => addDemo),
  },
  {
    heading: RUN,
    commands: {
      'kill [options] <hosts...>': 'kill hosts of the demo; they are restarted after two seconds',
      'restart [options] <hosts...>': 'restart hosts of the demo gracefully, one at a time',
      'pause [options] <hosts...>': 'freeze hosts of the demo',
      'resume [options] <hosts...>': 'resume paused hosts of the demo',
    },
    load: () => import('./host/demo-hosts.ts').then(({ addDemoHosts }) => addDemoHosts),
  },
  {
    heading: RUN,
    commands: { 'serve [options]': 'run a host, configured by flags, environment and a file' },
    load: () => import('./host/serve.ts').then(({ addServe }) => addServe),
  },
  {
    heading: RUN,
    commands: { config: 'check a configuration file of "quorate serve"' },
    load: () => import('./host/config.ts').then(({ addConfig }) => addConfig),
  },
  {
    heading: RUN,
    commands: { cert: 'create a CA and TLS certificates for hosts and clients' },
    load: () => import('./host/cert.ts').then(({ addCert }) => addCert),
  },
  {
    heading: RUN,
    commands: { 'node [options]': 'run one host of a cluster, configured by flags only' },
    load: () => import('./host/node.ts').then(({ addNode }) => addNode),
  },
  {
    heading: USE,
    commands: {
      'put [options] <key> <value>': 'set a value',
      'get [options] <key>': 'print a value; exit code 3 if there is none',
      'del [options] <key>': 'delete a key; exit code 3 if there was none',
      'scan [options] [prefix]': 'print keys and values in key order',
      'count [options] [prefix]': 'print the number of keys',
    },
    load: () => import('./data/client.ts').then(({ addClientCommands }) => addClientCommands),
  },
  {
    heading: USE,
    commands: { 'txn [options] [file]': 'run a transaction: if, do, else, as JSON' },
    load: () => import('./data/txn.ts').then(({ addTransaction }) => addTransaction),
  },
  {
    heading: USE,
    commands: { 'watch [options] [prefix]': 'print changes as they happen, until ctrl-C' },
    load: () => import('./data/watch.ts').then(({ addWatch }) => addWatch),
  },
  {
    heading: USE,
    commands: { 'topic [options]': 'list topics; subcommands change, append to and read them' },
    load: () => import('./topics/topic.ts').then(({ addTopic }) => addTopic),
  },
  {
    heading: USE,
    commands: { blob: 'store and read files of any size; hosts need --blobs' },
    load: () => import('./blobs/blob.ts').then(({ addBlob }) => addBlob),
  },
  {
    heading: USE,
    commands: { 'stores [options]': 'call custom stores, and manage their records and timers' },
    load: () => import('./stores/stores.ts').then(({ addStores }) => addStores),
  },
  {
    heading: USE,
    commands: { 'lock [options] <name> <program...>': 'run a program while holding a lock' },
    load: () => import('./data/lock.ts').then(({ addLock }) => addLock),
  },
  {
    heading: USE,
    commands: {
      'load [options] [file]': 'load records from a file: CSV, TSV, NDJSON or a JSON array',
      'import [options] <file>': 'load a file that export or scan --json has written',
    },
    load: () => import('./data/load.ts').then(({ addLoad }) => addLoad),
  },
  {
    heading: USE,
    commands: { 'export [options] <file>': 'write keys and values to an NDJSON file' },
    load: () => import('./data/export.ts').then(({ addExport }) => addExport),
  },
  {
    heading: LOOK_AFTER,
    commands: {
      'status [options]':
        'show hosts and shards; exit code 6 if a shard has no leader, quorum, disk space or quota',
    },
    load: () => import('./cluster/status.ts').then(({ addStatus }) => addStatus),
  },
  {
    heading: LOOK_AFTER,
    commands: {
      'top [options]': 'show hosts, shards, requests and their latency, live on a terminal',
    },
    load: () => import('./top/top.ts').then(({ addTop }) => addTop),
  },
  {
    heading: LOOK_AFTER,
    commands: {
      'verify [options]':
        'compare the replicas of keys, topics, blobs and custom stores, and restore those that differ',
    },
    load: () => import('./cluster/verify.ts').then(({ addVerify }) => addVerify),
  },
  {
    heading: LOOK_AFTER,
    commands: {
      'backup [options] <file>': 'back up a running cluster to a file',
      'restore [options] [file]': 'restore a cluster from a backup file',
    },
    load: () => import('./data/backup.ts').then(({ addBackup }) => addBackup),
  },
  {
    heading: LOOK_AFTER,
    commands: {
      'recover [options]': 'recover a cluster after a permanent loss of quorum; may lose writes',
    },
    load: () => import('./host/recover.ts').then(({ addRecover }) => addRecover),
  },
  {
    heading: LOOK_AFTER,
    commands: {
      'members [options]': 'list the hosts and their replicas',
      'drain [options] <host>': 'move all replicas and leaderships away from a host',
    },
    load: () => import('./cluster/members.ts').then(({ addMembers }) => addMembers),
  },
  {
    heading: LOOK_AFTER,
    commands: { 'replicas [options] [count]': 'show or change the replication factor' },
    load: () => import('./cluster/replicas.ts').then(({ addReplicas }) => addReplicas),
  },
  {
    heading: LOOK_AFTER,
    commands: { 'consensus [options] [name]': 'show or change the consensus algorithm' },
    load: () => import('./cluster/consensus.ts').then(({ addConsensus }) => addConsensus),
  },
  {
    heading: LOOK_AFTER,
    commands: { 'reshard [options] <shards>': 'change the number of shards' },
    load: () => import('./cluster/reshard.ts').then(({ addReshard }) => addReshard),
  },
  {
    heading: LOOK_AFTER,
    commands: {
      'user [options]': 'list the users of the cluster; subcommands change them',
      'token [options]': 'list access tokens',
    },
    load: () => import('./users/users.ts').then(({ addUsers }) => addUsers),
  },
  {
    heading: LOOK_AFTER,
    commands: { 'leaders [options]': 'list the shards that each host leads' },
    load: () => import('./cluster/leaders.ts').then(({ addLeaders }) => addLeaders),
  },
  {
    heading: LOOK_AFTER,
    commands: {
      'move [options] <shard>': 'move one replica of a shard',
      'plan [options]': 'show current and next moves, with reasons',
    },
    load: () => import('./cluster/moves.ts').then(({ addMoves }) => addMoves),
  },
  {
    heading: LOOK_INTO,
    commands: {
      'check [options] <file>':
        'check whether a recorded history is linearizable: exit code 0 yes, 1 no, 2 not decided',
    },
    load: () => import('./tools/check.ts').then(({ addCheck }) => addCheck),
  },
  {
    heading: LOOK_INTO,
    commands: { sim: 'simulate clusters with faults, from a seed' },
    load: () => import('./tools/sim.ts').then(({ addSim }) => addSim),
  },
  {
    heading: LOOK_INTO,
    commands: {
      'chaos [options]':
        'run a new cluster on this machine under faults, and check its guarantees; exit code 1 if one is violated',
    },
    load: () => import('./tools/chaos.ts').then(({ addChaos }) => addChaos),
  },
  {
    heading: LOOK_INTO,
    commands: { store: 'check or repair the data of a stopped host (fs storage only)' },
    load: () => import('./host/store.ts').then(({ addStore }) => addStore),
  },
]
