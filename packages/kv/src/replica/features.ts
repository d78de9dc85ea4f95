// The features that a store adds to those of the cluster. A new command waits until every host has its feature.

/**
 * What hosts of the first 0.0.0 build do otherwise, where all replicas have to do the same:
 *
 * - `outdated-yields`: a `yield` that names an older epoch is refused when it is applied;
 * - `lifetimes`: transactions can change and keep the lifetime of a key;
 * - `revision-floor`: a `fence` can raise the revision;
 * - `histories`: snapshots can have the history for watches;
 * - `transactions`: two-phase commit, range checks, integer comparisons, lease renewals and absolute expiry times;
 * - `batches`: a log entry can hold several commands;
 * - `long-values`: values can exceed `kvLimits.valueBytesMax`;
 * - `abandoned-splits`: a split can be abandoned.
 *
 * Release 0.1.0 lacks `revision-floor`, `transactions` and `batches`. Release 0.2.0 has all of these features.
 */
export type Feature =
  | 'outdated-yields'
  | 'lifetimes'
  | 'revision-floor'
  | 'histories'
  | 'transactions'
  | 'batches'
  | 'long-values'
  | 'abandoned-splits'

/** What this release has. */
export const FEATURES: readonly Feature[] = [
  'outdated-yields',
  'lifetimes',
  'revision-floor',
  'histories',
  'transactions',
  'batches',
  'long-values',
  'abandoned-splits',
]
