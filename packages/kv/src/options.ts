// The checks of options, which the store shares with the cluster layer.
export { checkOptionNames, checkSignal, checkTimeout } from '@quorate/core'
export type { OptionNames } from '@quorate/core'
