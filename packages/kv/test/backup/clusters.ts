// Several small clusters on one manual clock and network, so that a client can outlive its cluster.
import { createRandom } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { connect, serveKv } from '../../src/index.ts'
import type {
  BackupOptions,
  BackupSource,
  HostedKv,
  KvBackups,
  KvCaller,
  KvClient,
  KvOptions,
  KvServer,
} from '../../src/index.ts'

/** Clusters whose hosts are named by letters. */
export class Clusters extends StillHosts {
  readonly stores = new Map<string, HostedKv>()
  /** Clients wait for this before each dial. */
  mayDial: Promise<void> = Promise.resolve()
  #clients = 0

  /** Starts a managed cluster with one host for each letter, and returns the first host's store. */
  async start(letters: string, options: Partial<KvOptions> = {}): Promise<HostedKv> {
    const members = letters.split('')
    const partitioner = hashRing({ members, shards: 2, replicas: members.length })
    for (const id of members) {
      const host = await this.host(id)
      for (const other of members) if (other !== id) host.setPeer(other, `memory:${other}`)
      this.stores.set(id, await this.store(id, { partitioner, managed: {}, ...options }))
    }
    const kv = this.kv(letters.charAt(0))
    await this.run(kv.count())
    return kv
  }

  kv(id: string): HostedKv {
    return this.stores.get(id) as HostedKv
  }

  serve(id: string, address: string, caller?: KvCaller): Promise<KvServer> {
    return this.run(
      serveKv({
        kv: this.kv(id),
        listener: this.network.listener(address),
        callerOf: () => caller,
      }),
    )
  }

  client(...addresses: string[]): Promise<KvClient> {
    const dialer: ClientDialer = {
      dial: (...args) => this.mayDial.then(() => this.network.dialer().dial(...args)),
    }
    const random = createRandom(++this.#clients)
    return this.run(connect({ addresses, dialer, random, clock: this.clock }))
  }

  /** Compression runs in another thread, which does not wait for the manual clock. */
  async backup(store: KvBackups, options: BackupOptions = {}): Promise<BackupSource> {
    const chunks: Uint8Array[] = []
    const read = async (): Promise<void> => {
      for await (const chunk of store.backup({ ...options, compress: false })) chunks.push(chunk)
    }
    await this.run(read())
    return async function* () {
      yield* chunks
    }
  }
}
