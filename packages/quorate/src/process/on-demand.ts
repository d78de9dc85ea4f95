// Support for calls that load their code at first use, from files whose names differ between releases.
import { QuorateError, systemCode } from '@quorate/core'

/**
 * Waits for code that is loaded at its first use. A host must load all its code while it starts, because an upgrade may
 * replace the files while it runs.
 *
 * @throws QuorateError `NOT_SUPPORTED` if the files are gone
 */
export async function onDemand<Module>(loading: Promise<Module>): Promise<Module> {
  try {
    return await loading
  } catch (cause) {
    if (systemCode(cause) !== 'ERR_MODULE_NOT_FOUND') throw cause
    const message =
      'a file of the package quorate is missing: restart the process if the package was upgraded since its import, and otherwise reinstall it'
    throw new QuorateError('NOT_SUPPORTED', message, { cause })
  }
}

/** The caller may change its options while the code loads. Other values are left to the checks of the call. */
export function copyOptions<Options>(options: Options): Options {
  const isPlain = Object.getPrototypeOf(options ?? 0) === Object.prototype
  return isPlain ? { ...options } : options
}
