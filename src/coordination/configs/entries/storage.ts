/** The broker configs of topics, logs and disks. */
import { key } from './entry.ts'

export const storageEntries = {
  // Kafka reads it only at the start. Here an operator can stop running clients from bringing a deleted topic back.
  'auto.create.topics.enable': key.boolean({
    doc: 'Creates a topic when a client first requests its metadata.',
    default: true,
    update: 'cluster-wide',
  }),
  'cordoned.log.dirs': key.list({
    doc: 'Log directories that receive no new replicas.',
    default: [],
    update: 'per-broker',
  }),
  'default.replication.factor': key.int({
    doc: 'Replica count of topics created without one.',
    default: 1,
    defaultText: 'The number of hosts, up to `3`',
  }),
  'delete.topic.enable': key.boolean({ doc: 'Allows topics to be deleted.', default: true }),
  'disk.reserve.bytes': key.long({
    doc: 'Free space of a log directory at which producers are refused; -1 means 128 MiB or a tenth of the disk, whichever is less.',
    default: -1,
    min: -1,
    update: 'cluster-wide',
  }),
  'disk.stall.timeout.ms': key.int({
    doc: 'Time after which a pending disk operation, or a metadata log that does not advance, impairs the broker.',
    default: 5000,
    min: 1000,
    update: 'cluster-wide',
  }),
  'log.cleaner.backoff.ms': key.long({
    doc: 'Pause of the cleaner when no log needs compaction.',
    default: 15_000,
    min: 0,
    update: 'cluster-wide',
  }),
  'log.cleaner.dedupe.buffer.size': key.long({
    doc: 'Memory for the keys of one compaction pass, at 25 bytes each and up to 2 GiB. More keys go through a temporary file.',
    default: 134_217_728,
    update: 'cluster-wide',
  }),
  'log.cleaner.enable': key.boolean({ doc: 'Runs log compaction.', default: true }),
  'log.dir': key.list({
    doc: 'Fallback for `log.dirs`.',
    default: ['/tmp/kafka-logs'],
    ownDefault: './data',
  }),
  'log.dirs': key.list({ doc: 'Directories that hold the partition logs.', default: null }),
  'log.journal.bytes': key.int({
    doc: 'Size of the journal in each log directory, which syncs the small appends of all partitions at once. Below 32 KiB there is none.',
    default: 33_554_432,
    min: 0,
    max: 268_435_456,
    update: 'cluster-wide',
  }),
  'log.read.verify.enable': key.boolean({
    doc: 'Verifies the checksum of every batch that a consumer gets from a file. `false` allows `sendfile`, which can serve corrupt bytes.',
    default: true,
    update: 'cluster-wide',
  }),
  'log.retention.check.interval.ms': key.long({
    doc: 'Time between checks for expired segments.',
    default: 300_000,
    min: 1,
  }),
  'log.verification.bytes.per.second': key.long({
    doc: 'Rate at which a broker reads its segments for the background check.',
    default: 8_388_608,
    min: 131_072,
    update: 'cluster-wide',
  }),
  'log.verification.interval.ms': key.long({
    doc: 'Time between the starts of two [background checks](../operate/corruption.md) of all segments; -1 or 0 means never.',
    default: 604_800_000,
    min: -1,
    update: 'cluster-wide',
  }),
  'num.partitions': key.int({ doc: 'Partition count of topics created without one.', default: 1, min: 1 }),
}
