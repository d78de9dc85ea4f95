// Explains a failed `import()` of the library's own code, whose file names differ between releases.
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
