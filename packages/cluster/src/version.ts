// The version that this host reports to its peers. The release script updates it.
export const VERSION = '0.5.0'
