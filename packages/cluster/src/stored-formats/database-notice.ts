// Release 0.8.0 stored a notice as `halted` in the record of a host with records on disk, so that its predecessors refused
// to start. The recorded data of that release has it, and the tests in `upgrade/` open that data.

const NEEDS_DATABASE =
  'it keeps records on disk, which this release cannot read: start the newer release again. To downgrade, first start that once with --records memory (records: "memory", or leaveDatabase)'

/** Removes the notice, which is no reason to halt. */
export function withoutDatabaseNotice<T extends { readonly halted?: string | undefined }>(
  record: T,
): T {
  return record.halted === NEEDS_DATABASE ? { ...record, halted: undefined } : record
}
