// The public exports for browsers. They contain only the dialer, which uses the native WebSocket.
/**
 * Connects a web page to hosts over WebSocket.
 *
 * @packageDocumentation
 */
export { webSocketDialer, type WebSocketDialerOptions } from './browser-dialer.ts'
