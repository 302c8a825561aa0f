/** The console's limits. docs/services/console.md lists them. */

const MINUTE_MS = 60_000

export const consoleLimits = {
  bodyBytesMax: 8 * 1024 * 1024,

  clustersMax: 20,
  healthTimeoutMs: 3_000,

  /** Of each cluster. */
  sessionsMax: 100,
  /** A further login ends the user's least recently used session. */
  sessionsPerUserMax: 10,
  sessionIdleMs: 30 * MINUTE_MS,
  sessionLifetimeMs: 12 * 60 * MINUTE_MS,
  /** Per address and per user name. */
  failedLoginsMax: 10,
  failedLoginsWindowMs: MINUTE_MS,

  sampleIntervalMs: 5_000,
  samplesMax: 360,
  /** A sample keeps this many topics and groups: those with the highest values. */
  seriesPerSampleMax: 100,

  /** Scans, live tails and exports. */
  scansMax: 16,
  scansPerSessionMax: 4,
  pageRecordsMax: 500,
  /** Of a session's imports, and of its exports. */
  rememberedTransfersMax: 100,
  previewLengthMax: 400,
  /** Of the fields that a row of the list can show as columns. */
  previewFieldsMax: 40,
  previewFieldDepthMax: 3,
  previewFieldLengthMax: 100,
  /** A response ends if the browser has read nothing for this long. */
  stalledResponseMs: MINUTE_MS,

  /** Each runs in a process of its own. */
  filtersMax: 8,
  filterLengthMax: 2_000,
} as const
