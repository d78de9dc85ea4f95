// The command's client of topics, with errors in the command's words.
import type { ClientDialer } from '@quorate/core'
import { isQuorateError, QuorateError } from '@quorate/core'
import { nearestName, shownAddress } from '@quorate/core/internal'
import type { Log } from '@quorate/log'
import { connectLog } from '@quorate/log'
import { withProxyPath } from '../../client/proxy-path.ts'
import type { ClientOptions } from '../options/options.ts'
import { connected, refuseComposed } from '../options/options.ts'
import { areStoreAddresses } from '../options/reach.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { TOPICS_PATH } from '../../server/topics/names.ts'

/** Runs a job with a client of topics, which is closed afterwards. `name` is the topic that it is about. */
export async function withTopics<T>(
  options: ClientOptions,
  name: string | undefined,
  job: (log: Log) => Promise<T>,
): Promise<T> {
  const log = await connected(options, async (given, dialer) => {
    // That listener accepts the connection, so the client would retry until its timeout.
    if (areStoreAddresses(given)) await refuseComposed(options)
    const addresses = [...new Set(given.map(topicsAddress))]
    return connectLog({
      addresses,
      dialer: amongHosts(withProxyPath(dialer, addresses, TOPICS_PATH), addresses),
      timeoutMs: options.timeout,
    })
  }).catch(async (error: unknown) => {
    if (isQuorateError(error, 'NOT_SUPPORTED')) await refuseComposed(options)
    throw error
  })
  try {
    return await job(log)
  } catch (error) {
    const isMissing = isQuorateError(error) && error.details['missing'] === 'topic'
    throw isMissing && name !== undefined ? await noSuchTopic(log, name, options) : error
  } finally {
    await log.close({ signal: AbortSignal.timeout(options.timeout) })
  }
}

/** The error for a topic that does not exist, with the nearest one that does. */
export async function noSuchTopic(log: Log, name: string, options: ClientOptions): Promise<Error> {
  const topics = await log.topics({ timeoutMs: options.timeout }).catch(() => [])
  const others = topics.map((topic) => topic.name).filter((other) => other !== name)
  const nearest = nearestName(name, others)
  const remedy =
    nearest === undefined ? '"quorate topic create" makes one' : `did you mean "${nearest}"?`
  return new CommandEnd('notFound', `there is no topic "${name}"; ${remedy}`)
}

/** Topics are beside the path of the store, also behind a proxy. */
function topicsAddress(address: string): string {
  return address.replace(/\/client$/, TOPICS_PATH)
}

/** The client tries the next host after one without topics. It must not go on until its timeout if none has any. */
function amongHosts(dialer: ClientDialer, addresses: readonly string[]): ClientDialer {
  const without = new Set<string>()
  return {
    async dial(address, ...rest) {
      try {
        const connection = await dialer.dial(address, ...rest)
        without.clear()
        return connection
      } catch (cause) {
        if (isQuorateError(cause) && cause.details['status'] === 404) without.add(address)
        if (!addresses.every((given) => without.has(given))) throw cause
        const message = `no topics are served at ${addresses.map(shownAddress).join(', ')}: start the hosts with --topics (openStore: topics: true), or connect to one of their topic-hosts`
        throw new QuorateError('NOT_SUPPORTED', message, { cause })
      }
    },
  }
}
