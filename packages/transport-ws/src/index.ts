// The public exports for Node: the transport between hosts, and the listener and dialer for client
// connections.
/**
 * WebSocket connections between hosts, and from clients to hosts.
 *
 * @packageDocumentation
 */
export type { BackoffOptions } from './backoff.ts'
export { bearerTokens } from './bearer-tokens.ts'
export type { ListenOptions } from './listening.ts'
export type { PeerTlsOptions, WebSocketsOptions } from './options.ts'
export { webSockets, type WebSocketTransport } from './transport.ts'
export { webSocketDialer, type WebSocketDialerOptions } from './client-dialer.ts'
export {
  webSocketListener,
  type WebSocketListener,
  type WebSocketListenerOptions,
} from './client-listener.ts'
