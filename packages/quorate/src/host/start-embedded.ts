// The part of `openStore` that is loaded at its first call, so that a program that only connects does not compile a host.
import { withScheme } from '../net/address.ts'
import { needsConversion, withConversionCode } from './conversion.ts'
import type { StoreOptions } from './options.ts'
import { startHost } from './start-host.ts'
import type { ServingStore } from './store-handle.ts'
import { storeOf } from './store-handle.ts'

/** Starts the host of an application. If its data must be converted first, the error has the code that converts it. */
export async function startEmbedded(options: StoreOptions): Promise<ServingStore> {
  try {
    return storeOf(await startHost(withTlsAddresses(options)), options)
  } catch (error) {
    throw needsConversion(error) ? await withConversionCode(error, options) : error
  }
}

/** With `tls`, a `ws://` address means `wss://`, so that nothing is sent in plain text. */
function withTlsAddresses(options: StoreOptions): StoreOptions {
  const { tls, peers, join, transport } = options
  if (tls === undefined || peers === undefined) return options
  const secure = (address: string): string => withScheme(address, 'wss:')
  const secured = Object.entries(peers).map(([id, address]) => [id, secure(address)] as const)
  return {
    ...options,
    peers: transport === undefined ? Object.fromEntries(secured) : peers,
    join: join && [join].flat().map(secure),
  }
}
