// The steps of a swap that a demo asks of its host processes. They travel over the IPC channel, because the client
// ports may be closed meanwhile.
import type { ChildProcess } from 'node:child_process'
import { createReadStream } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { QuorateError, systemClock } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import type { Recorder } from '../../server/console/recorder.ts'
import type { History } from '../../server/console/view.ts'
import { untilReady } from '../../server/monitor/readiness.ts'

const TIMEOUT_MS = 60_000

/** One step. */
export type HostOrder =
  | { readonly type: 'gate'; readonly isOpen: boolean }
  | { readonly type: 'ready' }
  | { readonly type: 'history' }
  | { readonly type: 'inherit'; readonly history: History }
  | { readonly type: 'backup'; readonly file: string }
  | { readonly type: 'restore'; readonly file: string }

/** A host's response to an order. */
export interface OrderReply {
  readonly error?: string
  /** For `history` and `backup`: the console's history until the order arrived. */
  readonly history?: History | undefined
}

/** Executes the orders of the parent process. */
export function serveOrders(
  kv: HostedKv,
  recorder: Recorder,
  setGate: (isOpen: boolean) => void,
): void {
  const execute = async (order: HostOrder): Promise<void> => {
    const within = { timeoutMs: TIMEOUT_MS }
    if (order.type === 'gate') setGate(order.isOpen)
    else if (order.type === 'ready') await untilReady(kv, systemClock(), within)
    else if (order.type === 'inherit') await recorder.inherit(order.history)
    else if (order.type === 'backup')
      await writeFile(order.file, kv.backup(within), { mode: 0o600, flush: true })
    else if (order.type === 'restore') await kv.restore(() => createReadStream(order.file), within)
  }
  const reply = (message: OrderReply): void => void (process.connected && process.send?.(message))
  process.on('message', (order: HostOrder) => {
    const history = ['backup', 'history'].includes(order.type) ? recorder.history() : undefined
    execute(order).then(
      () => reply({ history }),
      (error: unknown) => reply({ error: (error as Error).message }),
    )
  })
}

/**
 * Sends an order to a host that has no other in flight.
 *
 * @throws QuorateError `UNAVAILABLE` if the order fails or the host exits
 */
export function sendOrder(child: ChildProcess, order: HostOrder): Promise<OrderReply> {
  return new Promise((resolve, reject) => {
    const onReply = ({ error, history }: OrderReply): void => {
      child.off('message', onReply).off('exit', onExit)
      if (error === undefined) resolve({ history })
      else reject(new QuorateError('UNAVAILABLE', `the ${order.type} step failed: ${error}`))
    }
    const onExit = (): void => onReply({ error: 'the host has exited' })
    child.on('message', onReply).on('exit', onExit)
    child.send(order, (error) => error && onExit())
  })
}
