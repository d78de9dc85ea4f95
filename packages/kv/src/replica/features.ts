// Lists the features that a store adds to those of the cluster. A new command gets a name here, and is proposed only
// once every host reports that name (ADR 31).

/** Every supported release has these, so nothing waits for them here. Hosts of 0.8.0 still ask their peers for them. */
export const FEATURES: readonly string[] = [
  'outdated-yields',
  'lifetimes',
  'revision-floor',
  'histories',
  'transactions',
  'batches',
  'long-values',
  'abandoned-splits',
]
