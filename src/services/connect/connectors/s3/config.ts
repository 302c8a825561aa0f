/** The configs of the S3 sink. */

import { JODA_TIME } from '../../../common/java/date-dialects.ts'
import { datePatternProblem } from '../../../common/java/date-pattern.ts'
import { timeZoneProblem } from '../../../common/java/time-zone.ts'
import { type ConfigOf, defineConfig, key } from '../../api/index.ts'

const MIB = 2 ** 20

/** A Java class, of which only the simple name matters. */
function javaClass<const Name extends string>(names: readonly Name[], doc: string, fallback?: Name) {
  const choice = key.choice<Name, Name>(names, { doc, ...(fallback && { default: fallback }) })
  return {
    ...choice,
    parse: (text: string) => choice.parse(text.replace(/^\s*io\.confluent\.connect\.[\w.]*\./, '')),
  }
}

/** URLs resolve the segments . and .., so an object could not be given such a name. */
function checkDirectory(path: string): string | undefined {
  return /(^|\/)\.\.?(\/|$)/.test(path) ? 'must not contain . or .. as a directory' : undefined
}

const checkDelimiter = (text: string): string | undefined =>
  /^[^.]+$/.test(text) ? undefined : 'must not be empty or contain a dot'

const ONLY_VALUES = {
  reason: 'only values are stored; copy what you need into them with a transform',
  allowed: ['false'],
}

export const s3Config = defineConfig(
  {
    's3.bucket.name': key.string({
      doc: 'The bucket.',
      importance: 'HIGH',
      check: (name) => (/^\w[\w.-]{1,253}\w$/.test(name) ? undefined : 'expected the name of a bucket'),
    }),
    's3.region': key.string({
      doc: "The bucket's region.",
      default: 'us-west-2',
      check: (region) => (/^[\w-]+$/.test(region) ? undefined : 'expected a region such as eu-west-1'),
    }),
    'store.url': key.string({
      doc: 'The endpoint of a store other than AWS.',
      default: '',
      check: (url) =>
        url === '' || (/^https?:\/\/[^@?#]+$/.test(url) && URL.canParse(url))
          ? undefined
          : 'expected http(s)://HOST[:PORT]',
    }),
    's3.path.style.access.enabled': key.boolean({
      doc: 'Put the bucket in the path, and not in the host name. The default is true with store.url.',
      default: null,
    }),
    'aws.access.key.id': key.string({ doc: "The default is the worker's environment.", default: '' }),
    'aws.secret.access.key': key.password({ doc: 'Belongs to aws.access.key.id.', default: '' }),
    's3.ssea.name': key.choice(['', 'AES256', 'aws:kms'], { doc: 'Server-side encryption.', default: '' }),
    's3.sse.kms.key.id': key.string({ doc: 'The KMS key for aws:kms.', default: '' }),
    's3.acl.canned': key.choice(
      [
        'private',
        'public-read',
        'public-read-write',
        'authenticated-read',
        'aws-exec-read',
        'bucket-owner-read',
        'bucket-owner-full-control',
      ],
      { doc: 'The ACL of new objects.', default: null },
    ),
    's3.part.size': key.int({
      doc: 'The size of an uploaded part.',
      default: 5 * MIB,
      min: 5 * MIB,
      max: 1024 * MIB,
    }),
    'format.class': javaClass(
      ['JsonFormat', 'AvroFormat', 'ParquetFormat', 'ByteArrayFormat'],
      'The file format.',
    ),
    's3.compression.type': key.choice(['none', 'gzip'], { doc: 'For JSON and bytes.', default: 'none' }),
    's3.compression.level': key.int({ doc: 'For gzip.', default: -1, min: -1, max: 9 }),
    'json.decimal.format': key.choice(['BASE64', 'NUMERIC'], {
      doc: 'How JSON holds decimals.',
      default: 'BASE64',
    }),
    'avro.codec': key.choice(['null', 'deflate', 'snappy'], { doc: 'For Avro.', default: 'null' }),
    'parquet.codec': key.choice(['snappy', 'gzip', 'none', 'uncompressed'], {
      doc: 'For Parquet.',
      default: 'snappy',
    }),
    'format.bytearray.extension': key.string({ doc: 'For bytes.', default: '.bin', check: checkDirectory }),
    'behavior.on.null.values': key.choice(['fail', 'ignore'], { doc: 'For tombstones.', default: 'fail' }),
    'flush.size': key.int({
      doc: "Upload after this many of a partition's records.",
      min: 1,
      importance: 'HIGH',
    }),
    'rotate.interval.ms': key.long({
      doc: "Upload when the records' timestamps span this long, or the first has waited this long.",
      default: -1,
      min: -1,
    }),
    'rotate.schedule.interval.ms': key.long({
      doc: 'Upload at these intervals from midnight.',
      default: -1,
      min: -1,
    }),
    'rotate.max.age.ms': key.long({
      doc: 'Without a rotation interval, upload when the first record has waited this long. -1 for never.',
      default: 600_000,
      min: -1,
    }),
    'rotate.size.bytes': key.long({
      doc: 'Upload when a partition has spooled this much.',
      default: 1024 * MIB,
      min: 1,
      max: 16_384 * MIB,
    }),
    'spool.size.bytes': key.long({
      doc: 'Upload the largest partitions when a task has spooled this much in all. The default is 1 GiB, or rotate.size.bytes if more.',
      default: null,
      min: 1,
    }),
    'topics.dir': key.string({
      doc: 'The first directory of every object.',
      default: 'topics',
      check: checkDirectory,
    }),
    'directory.delim': key.string({ doc: 'Separates directories.', default: '/', check: checkDelimiter }),
    'file.delim': key.string({
      doc: 'Separates topic, partition and offset.',
      default: '+',
      check: checkDelimiter,
    }),
    'filename.offset.zero.pad.width': key.int({
      doc: 'The digits of the offset.',
      default: 10,
      min: 0,
      max: 20,
    }),
    'partitioner.class': javaClass(
      [
        'DefaultPartitioner',
        'FieldPartitioner',
        'TimeBasedPartitioner',
        'DailyPartitioner',
        'HourlyPartitioner',
      ],
      "Chooses a record's directory.",
      'DefaultPartitioner',
    ),
    'partition.field.name': key.list({ doc: 'For FieldPartitioner.', default: [] }),
    'partition.duration.ms': key.long({ doc: 'The time that one directory covers.', default: -1, min: -1 }),
    'path.format': key.string({
      doc: "Such as 'year'=YYYY/'month'=MM/'day'=dd/'hour'=HH.",
      default: '',
      check: (format) => datePatternProblem(format, JODA_TIME) ?? checkDirectory(format.replaceAll("'", '')),
    }),
    timezone: key.string({
      doc: 'For directories and the schedule.',
      default: 'UTC',
      check: timeZoneProblem,
    }),
    'timestamp.extractor': key.choice(['Wallclock', 'Record', 'RecordField'], {
      doc: "Where a record's time comes from.",
      default: 'Wallclock',
    }),
    'timestamp.field': key.string({
      doc: 'For RecordField. Dots select nested fields.',
      default: 'timestamp',
    }),
  },
  {
    accepted: [
      ...[
        'locale',
        'retry.backoff.ms',
        's3.retry.backoff.ms',
        's3.part.retries',
        's3.http.send.expect.continue',
      ],
      ...[
        'schemas.cache.config',
        'schema.cache.size',
        'schema.generator.class',
        's3.wan.mode',
        'connect.meta.data',
      ],
      ...['enable.conditional.writes', 's3.send.digest', 'shutdown.timeout.ms', 'max.write.duration.ms'],
      /^s3\.elastic\.buffer\./,
    ],
    unsupported: {
      'storage.class': {
        reason: 'the sink writes to S3',
        allowed: ['io.confluent.connect.s3.storage.S3Storage'],
      },
      'schema.compatibility': {
        reason: 'records are not projected; a new schema starts a new file',
        allowed: ['NONE'],
      },
      'store.kafka.keys': ONLY_VALUES,
      'store.kafka.headers': ONLY_VALUES,
      'enhanced.avro.schema.support': { reason: 'enums are written as strings', allowed: ['false'] },
      'format.bytearray.separator': { reason: 'each record ends with a line feed', allowed: ['\\n'] },
      'hive.integration': { reason: 'the sink only writes objects', allowed: ['false'] },
      's3.object.tagging': { reason: 'objects are not tagged', allowed: ['false'] },
      's3.sse.customer.key': { reason: 'use s3.ssea.name' },
      's3.proxy.url': { reason: 'the sink connects directly' },
      's3.credentials.provider.class': {
        reason: "set aws.access.key.id, or give the worker's environment the credentials",
        allowed: [
          'com.amazonaws.auth.DefaultAWSCredentialsProviderChain',
          'software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider',
        ],
      },
    },
    check(config) {
      const partitioner = config['partitioner.class']
      const isTimeBased = partitioner === 'TimeBasedPartitioner'
      const problems: [boolean, string, string][] = [
        [
          !config['aws.access.key.id'] !== !config['aws.secret.access.key'],
          'aws.access.key.id',
          'must be set together with aws.secret.access.key',
        ],
        [
          config['s3.sse.kms.key.id'] !== '' && config['s3.ssea.name'] !== 'aws:kms',
          's3.sse.kms.key.id',
          'needs s3.ssea.name=aws:kms',
        ],
        [
          partitioner === 'FieldPartitioner' && config['partition.field.name'].length === 0,
          'partition.field.name',
          `is required with ${partitioner}`,
        ],
        [isTimeBased && config['path.format'] === '', 'path.format', `is required with ${partitioner}`],
        [
          isTimeBased && config['partition.duration.ms'] <= 0,
          'partition.duration.ms',
          `is required with ${partitioner}`,
        ],
        [
          config['s3.compression.type'] !== 'none' && /Avro|Parquet/.test(config['format.class']),
          's3.compression.type',
          'applies to JSON and bytes; set avro.codec or parquet.codec',
        ],
      ]
      return Object.fromEntries(
        problems.filter(([applies]) => applies).map(([, name, problem]) => [name, problem]),
      )
    },
  },
)

export type S3Config = ConfigOf<typeof s3Config>
