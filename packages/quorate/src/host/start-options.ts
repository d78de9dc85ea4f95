// What a host starts with: the options of `openStore`, and what only the command sets.
import type { Server } from 'node:net'
import type { ConsensusFactory, HostStorage } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import type { JoinAnswer, JoinRequest } from '../membership/host-directory.ts'
import type { ClusterPlan, ExpectedPlan, HostEntry, HostFile } from '../membership/host-table.ts'
import type { Recorder } from '../server/console/recorder.ts'
import type { Certificates } from '../tls/credentials.ts'
import type { StoreOptions } from './options.ts'
import type { Wording } from './wording.ts'

/** What a storage is made from. */
export interface StorageChoice {
  readonly directory: string
  /** What becomes of entries that the disk has lost: refuse to start, or get them from other hosts. */
  readonly onDamage: 'halt' | 'repair'
  /** Whether a second process is kept out. Default `true`. */
  readonly lock?: boolean | undefined
}

/** Makes the parts that depend on the layout, which a joining host learns from the cluster. */
export interface PartFactories {
  consensus(name: string): ConsensusFactory
  storage(choice: StorageChoice): HostStorage
}

/** Options of `startHost`. */
export interface StartOptions extends StoreOptions {
  /** How errors name options. Default: as `openStore` does. */
  readonly wording?: Wording | undefined
  /** The layout of a new cluster. Default: from the options of `openStore`. */
  readonly initial?: Omit<ClusterPlan, 'members'> | undefined
  /** What an existing cluster must match. Default: from the options of `openStore`. */
  readonly expected?: ExpectedPlan | undefined
  /** Replaces the default parts. */
  readonly parts?: PartFactories | undefined
  /** The name of the storage that `parts` makes. Default `fs`. */
  readonly storageName?: string | undefined
  /** Whether the storage ends with the process although `data` is set. */
  readonly isVolatile?: boolean | undefined
  /** Whether a supervisor deletes the files of topics and blobs before each start, so that they end with a volatile storage. */
  readonly hasScratchFiles?: boolean | undefined
  /** Whether the demo runs this host, and disables its bootstrap at every start after the cluster has grown. */
  readonly isOfDemo?: boolean | undefined
  /** Sends the request to join. Default: over HTTP to the addresses in `join`, if that is set. */
  readonly askToJoin?:
    | ((request: JoinRequest, tls?: Certificates) => Promise<JoinAnswer>)
    | undefined
  /** Whether `peers` lists the initial members although the host can ask to join: it must, after it was removed. */
  readonly isInitialMember?: boolean | undefined
  /** The address to dial for a host. Default: that of its entry. */
  readonly route?: ((entry: HostEntry) => string) | undefined
  /** The hosts that may have topics in a stored catalog, which have not migrated to the shard map. */
  readonly formerTopicHosts?: ((plan: ClusterPlan) => readonly string[]) | undefined
  /** Whether a host without TLS dials `wss://` peers as `ws://`. Default: it does not dial them. */
  readonly ignoresPeerSchemes?: boolean | undefined
  /** The path in the client address. Default: none. */
  readonly clientPath?: string | undefined
  /** Gives the demo control of the HTTP server. */
  readonly beforeListening?:
    | ((kv: HostedKv, http: Server & { readonly recorder: Recorder }) => void)
    | undefined
  /** The ports to record, so that a host that chose free ones gets them again. `peerPort` is bound in place of the port in `peers`. */
  readonly ports?: Pick<HostFile, 'peerPort' | 'clientPort'> | undefined
}
