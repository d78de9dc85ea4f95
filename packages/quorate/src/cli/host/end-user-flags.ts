// Translates the flags `--end-users-*` and their module into the option `endUsers`.
import { resolve } from 'node:path'
import type { NodeOptions } from '../../config/host-options.ts'
import { invalid } from '../../host/checks.ts'
import type { EndUsersOptions } from '../../host/end-user-options.ts'
import { importFile } from './load-stores.ts'

/** Throws `INVALID_OPTIONS` if a flag lacks another one. */
export function checkEndUserFlags(flags: NodeOptions): void {
  const isUsed = Object.entries(flags).some(
    ([name, value]) => name.startsWith('endUsers') && value !== undefined,
  )
  if (isUsed && (flags.endUsersPort === undefined || flags.endUsersModule === undefined))
    throw invalid('the end-user port needs both end-users-port and end-users-module')
  if ((flags.endUsersTlsCert === undefined) !== (flags.endUsersTlsKey === undefined))
    throw invalid('end-users-tls-cert and end-users-tls-key belong together: set both')
}

/** `undefined` without the flags. */
export async function endUserOptions(flags: NodeOptions): Promise<EndUsersOptions | undefined> {
  checkEndUserFlags(flags)
  const { endUsersPort: port, endUsersModule: file, endUsersTlsCert: certFile } = flags
  if (port === undefined || file === undefined) return undefined
  const exports = await importFile('--end-users-module', resolve(file))
  // The default export holds the exports of a CommonJS module.
  const { authenticate, allowIndex, limits, strictErrors } = {
    ...Object(exports['default']),
    ...exports,
  } as EndUsersOptions
  if (typeof authenticate !== 'function')
    throw invalid(`--end-users-module: ${file} must export a function authenticate(token)`)
  if (allowIndex !== undefined && typeof allowIndex !== 'function')
    throw invalid(`--end-users-module: the export allowIndex of ${file} must be a function`)
  return {
    port,
    authenticate,
    allowIndex,
    limits,
    strictErrors,
    bind: flags.endUsersBind,
    origins: flags.endUsersOrigins,
    stores: flags.endUsersStores,
    tls: certFile === undefined ? undefined : { certFile, keyFile: flags.endUsersTlsKey },
    connectionsPerAddressMax: flags.endUsersPerAddress,
  }
}
