// The version that this host reports to its peers, from the manifest of the package.
import manifest from '../package.json' with { type: 'json' }

export const VERSION: string = manifest.version
