// The private parts of a store, for tests that stop a reshard at one of its commands or watch its requests.
export { storeOf } from '../../../../packages/kv/src/create-kv.ts'
export type { TransferStep } from '../../../../packages/kv/src/machine/range-transfer-command.ts'
