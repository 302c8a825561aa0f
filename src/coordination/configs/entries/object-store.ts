/** The broker configs of the object store, backups and tiered storage. */
import { key, UNLIMITED } from './entry.ts'

export const objectStoreEntries = {
  'backup.enable': key.boolean({
    doc: 'Uploads records continuously, and writes [restore points](../operate/backup.md).',
    default: false,
    update: 'cluster-wide',
  }),
  'backup.exclude.topics': key.list({
    doc: 'Topics that are restored without their records. Names may have `*` and `?`.',
    default: [],
    update: 'cluster-wide',
  }),
  'backup.interval.ms': key.int({
    doc: 'Time between restore points, and thus what the loss of all disks can lose.',
    default: 60_000,
    min: 1000,
    update: 'cluster-wide',
  }),
  'backup.key.file': key.string({
    doc: 'File with 32 bytes in base64 that encrypt the backup. Without it, users and tokens are left out.',
    default: null,
  }),
  'backup.position.topics': key.list({
    doc: 'Compacted topics with the offsets of sources, which a restore point never has ahead of the records. Names may have `*` and `?`.',
    default: ['*offset*', '*checkpoint*'],
    update: 'cluster-wide',
  }),
  'backup.retention.ms': key.long({
    doc: 'Age at which a restore point is deleted. The newest one is always kept.',
    default: 604_800_000,
    min: 1000,
    update: 'cluster-wide',
  }),
  'backup.throttle.bytes.per.second': key.long({
    doc: 'Rate at which a broker uploads.',
    default: 104_857_600,
    min: 131_072,
    update: 'cluster-wide',
  }),
  'backup.unencrypted.enable': key.boolean({
    doc: 'Lets backups start without `backup.key.file`.',
    default: false,
    update: 'cluster-wide',
  }),
  'follower.fetch.last.tiered.offset.enable': key.boolean({
    doc: "An empty replica skips what is uploaded, even if its leader's disk still has it.",
    default: false,
    update: 'cluster-wide',
  }),
  'object.store.access.key.id': key.string({
    doc: "Access key for S3. The default is `AWS_ACCESS_KEY_ID`, and then AWS's provider chain.",
    default: null,
  }),
  'object.store.checksum': key.string({
    doc: 'Checksum header of uploads: `sha256`, `md5`, `none`, or `auto` for MD5 if the store refuses SHA-256.',
    default: 'auto',
  }),
  'object.store.credentials.path': key.string({
    doc: 'File or directory with [keys that can be rotated](../operate/object-store.md#rotate-keys) without a restart.',
    default: null,
  }),
  'object.store.endpoint': key.string({
    doc: 'URL of an S3-compatible server. The default is `AWS_ENDPOINT_URL`, and then AWS.',
    default: null,
  }),
  'object.store.path.style.access': key.boolean({
    doc: "Puts the bucket's name in the path. That is the default with an endpoint.",
    default: null,
  }),
  'object.store.region': key.string({
    doc: 'Region of the bucket. The default is `AWS_REGION`, and then `us-east-1`.',
    default: null,
  }),
  'object.store.secret.access.key': key.password({
    doc: 'Secret of `object.store.access.key.id`.',
    default: null,
  }),
  'object.store.session.token': key.password({
    doc: 'Session token of a temporary `object.store.access.key.id`.',
    default: null,
  }),
  'object.store.sse': key.string({
    doc: 'Server-side encryption that uploads request: `AES256`, `aws:kms` or `aws:kms:dsse`.',
    default: null,
  }),
  'object.store.sse.kms.key.id': key.string({
    doc: 'KMS key for `object.store.sse`, as an id or ARN.',
    default: null,
  }),
  'object.store.url': key.string({
    doc: '`s3://BUCKET/PREFIX`, or `file:///DIR` for a directory that all brokers share.',
    default: null,
  }),
  'object.store.verify.bytes.per.second': key.long({
    doc: 'Rate at which the cluster reads its objects back.',
    default: 2_097_152,
    min: 131_072,
    update: 'cluster-wide',
  }),
  'object.store.verify.interval.ms': key.long({
    doc: 'Time between two readings of all objects; -1 only looks for missing ones.',
    default: 86_400_000,
    min: -1,
    update: 'cluster-wide',
  }),
  'object.store.verify.requests.per.second': key.int({
    doc: 'Rate of the requests of that verification.',
    default: 10,
    min: 1,
    update: 'cluster-wide',
  }),
  'remote.fetch.max.wait.ms': key.int({
    doc: 'Time a fetch without records waits for tiered ones, if its own wait is shorter.',
    default: 500,
    min: 1,
    update: 'cluster-wide',
  }),
  'remote.list.offsets.request.timeout.ms': key.long({
    doc: 'Longest search for a timestamp in tiered storage.',
    default: 30_000,
    min: 1,
    update: 'cluster-wide',
  }),
  'remote.log.cache.bytes': key.long({
    doc: 'Memory for records that were read from tiered storage.',
    default: 134_217_728,
    min: 4_194_304,
    update: 'cluster-wide',
  }),
  'remote.log.manager.copy.max.bytes.per.second': key.long({
    doc: 'Rate at which a broker uploads to tiered storage.',
    default: UNLIMITED,
    min: 1,
    update: 'cluster-wide',
  }),
  'remote.log.manager.fetch.max.bytes.per.second': key.long({
    doc: 'Rate at which a broker reads from tiered storage.',
    default: UNLIMITED,
    min: 1,
    update: 'cluster-wide',
  }),
  'remote.log.manager.task.interval.ms': key.long({
    doc: 'Time between checks of the retention of tiered partitions. Every tenth also deletes objects.',
    default: 30_000,
    min: 1,
  }),
  'remote.log.storage.system.enable': key.boolean({
    doc: 'Lets topics use [tiered storage](../operate/tiered-storage.md). Every broker needs it.',
    default: false,
  }),
}
