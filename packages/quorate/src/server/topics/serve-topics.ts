// Serves the topics of a host on its client port, with the same certificates and users as its store.
import type { Closeable } from '@quorate/core'
import type { Log } from '@quorate/log'
import { serveLog } from '@quorate/log'
import type { Host } from '@quorate/runtime'
import type { WebSocketListenerOptions } from '@quorate/transport-ws'
import { webSocketListener } from '@quorate/transport-ws'
import { TOPICS_PATH } from './names.ts'
import type { AccessContext } from '../permissions/connection-access.ts'
import { TopicAccess } from './topic-access.ts'

/** What topics are served with. */
export interface TopicsContext extends Omit<AccessContext, 'clock' | 'random'> {
  readonly host: Host
  /** The server of clients, and whom it accepts. */
  readonly clients: WebSocketListenerOptions
  /** The advertised address of the store on the same port. */
  readonly advertise: string | undefined
}

/** Serves a log; what it opens is added to `open`. */
export async function serveTopics(
  log: Log,
  context: TopicsContext,
  open: Pick<Closeable, 'close'>[],
): Promise<void> {
  const { host } = context
  const random = host.random.fork(`topic-sign-ins/${host.id}`)
  const access = new TopicAccess({ ...context, clock: host.clock, random })
  open.push(access)
  const listener = access.watch(webSocketListener({ ...context.clients, path: TOPICS_PATH }))
  const advertise = context.advertise?.replace(/(\/client)?$/, TOPICS_PATH)
  open.push(
    await serveLog({
      log,
      listener,
      advertise,
      async allow(...given) {
        await access.authorize(...given)
        return true
      },
    }),
  )
}
