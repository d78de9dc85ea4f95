// An address of this machine other than loopback, at which a test reaches its own listeners as another machine would.
import { networkInterfaces } from 'node:os'

/** `undefined` on a machine without a network. */
export const NETWORK_ADDRESS: string | undefined = Object.values(networkInterfaces())
  .flatMap((addresses) => addresses ?? [])
  .find(({ family, internal }) => family === 'IPv4' && !internal)?.address

/** Whether to skip the tests that need the address. In CI they fail instead. */
export const LACKS_NETWORK: boolean =
  NETWORK_ADDRESS === undefined && process.env['QUORATE_REQUIRE_TOOLS'] !== '1'
