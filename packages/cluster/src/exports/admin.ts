// Public exports.
export { storeAdmin } from '../store/store-admin.ts'
export type {
  CancelTimerOptions,
  DeleteRecordOptions,
  FailureFilter,
  FailureTotals,
  ListTimersOptions,
  PutRecordOptions,
  RecordWrite,
  StoreAdmin,
  StoreRecord,
  StoreTimer,
  StoreTimerFilter,
  StoreTimersPage,
} from '../store/typing/admin.ts'
