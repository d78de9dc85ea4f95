// Waits on the injected clock, which the store shares with the cluster layer.
export { sleep as pause } from '@quorate/core'
