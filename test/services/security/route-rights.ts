/**
 * What each route needs, and a request for it. The first row that matches applies. `$` stands for the name of the case's own topic,
 * group and stream, and the topic has one record with the value `classified`.
 *
 * - `lists`: without the rights, the route succeeds and omits this text.
 * - `fails`: with the rights, the request reaches its handler and gets this status there.
 */
const READ = 'READ topic $'
const WRITE = 'WRITE topic $'
const DESCRIBE = 'DESCRIBE topic $'
const GROUP = 'DESCRIBE group $'
const ALTER = ['ALTER cluster']
const VIEWER = ['DESCRIBE cluster', 'DESCRIBE_CONFIGS cluster']
const INSPECT = ['DESCRIBE cluster']

const SCHEMA = { schema: '"string"' }
const NEW_SCHEMA = { subject: '$-value', schemaType: 'AVRO', schema: '["string","int"]', references: [] }
const V2 = { 'content-type': 'application/vnd.kafka.json.v2+json' }
const PARTITIONS = { partitions: [{ topic: '$', partition: 0 }] }
const OFFSETS = { offsets: [{ topic: '$', partition: 0, offset: 0 }] }
const ACL = {
  resource_type: 'TOPIC',
  resource_name: '$',
  pattern_type: 'LITERAL',
  principal: 'User:x',
  host: '*',
  operation: 'READ',
  permission: 'ALLOW',
}
const CONSOLE_ACL = {
  resourceType: 'Topic',
  name: '$',
  patternType: 'LITERAL',
  principal: 'User:x',
  host: '*',
  operation: 'READ',
  permission: 'ALLOW',
}
const ACL_RULE = {
  ...CONSOLE_ACL,
  resources: [CONSOLE_ACL],
  operations: ['READ'],
  roles: [],
  isPrefix: false,
  isDeny: false,
}
const BROKER_CONFIG = { name: 'log.cleaner.backoff.ms', value: '15000' }
const TOPIC_CONFIG = { name: 'retention.ms', value: '86400000' }
const CREDENTIAL = { user: '$', password: 'secret' }
const DAYS = { from: '2026-01-01', to: '2026-01-02', by: 'topic' }
const SELECT = { ksql: 'SELECT * FROM `$` LIMIT 1;' }

const registry = [
  [/^GET \/(schemas\/types|config|mode|contexts)?$/, []],
  [/^GET \/(associations|v1\/metadata\/id)/, []],
  [/^GET \/(subjects|schemas)$/, [READ], { lists: '$-value' }],
  [/^(PUT|DELETE) \/config$/, ALTER, { input: { compatibility: 'BACKWARD' } }],
  [/^(PUT|DELETE) \/mode/, ALTER, { input: { mode: 'READWRITE' } }],
  [/^(PUT|DELETE) \/config\//, [WRITE], { input: { compatibility: 'NONE' } }],
  [/^GET \/(config|mode)\//, [READ]],
  [/metadata$/, [READ], { fails: 404 }],
  [/^GET \/(subjects|schemas)\//, [READ]],
  [/^POST \/subjects\/\{subject\}\/versions$/, [WRITE], { input: { schema: '["string","int"]' } }],
  [/^POST \/subjects/, [READ], { input: { schema: '{"type":"string","doc":"$"}' } }],
  [/^POST \/compatibility/, [READ], { input: SCHEMA }],
  [/^DELETE \/subjects/, [WRITE]],
]

const rest = [
  [/^GET \/(brokers)?$/, []],
  [/^GET (\/v3\/clusters\/\{cluster\})?\/topics$/, [DESCRIBE], { lists: '$' }],
  [/^GET \/topics\/\{topic\}$/, ['DESCRIBE_CONFIGS topic $', DESCRIBE]],
  [/^GET \/topics.*\/(records|events)$/, [READ], { input: { offset: 0, from: 'earliest' } }],
  [/^GET \/topics\//, [DESCRIBE]],
  [/^POST \/topics\//, [WRITE], { input: { records: [{ value: 1 }] }, headers: V2 }],

  [/^POST \/consumers\/\{group\}$/, [], { input: {} }],
  [/^POST .*\/subscription$/, [], { input: { topics: ['$'] } }],
  [/^POST .*\/assignments$/, [], { input: PARTITIONS }],
  [/\{instance\}(\/subscription|\/assignments)?$/, []],
  [/\/positions$/, [], { input: OFFSETS, isAssigned: true }],
  [/\/positions\//, [], { input: PARTITIONS, isAssigned: true }],
  [/\{instance\}\/records$/, [GROUP, READ], { isAssigned: true }],
  [/^POST .*\{instance\}\/offsets$/, ['READ group $', READ], { input: OFFSETS }],
  [/^GET .*\{instance\}\/offsets$/, [GROUP, DESCRIBE], { input: PARTITIONS }],

  [/^GET \/v3\/clusters(\/\{cluster\}(\/brokers(\/\{broker\})?)?)?$/, []],
  [/^POST .*\/topics$/, ['CREATE topic $-new'], { input: { topic_name: '$-new' } }],
  [/^PATCH .*\{topic\}$/, ['ALTER topic $'], { input: { partitions_count: 2 } }],
  [/^DELETE .*\{topic\}$/, ['DELETE topic $']],
  [/^POST .*\/records$/, [WRITE], { input: { value: { type: 'JSON', data: 1 } } }],
  [/^GET .*\{topic\}\/configs/, ['DESCRIBE_CONFIGS topic $'], { name: TOPIC_CONFIG.name }],
  [
    /\{topic\}\/configs/,
    ['DESCRIBE_CONFIGS topic $', 'ALTER_CONFIGS topic $'],
    { name: TOPIC_CONFIG.name, input: { ...TOPIC_CONFIG, data: [TOPIC_CONFIG] } },
  ],
  [/^GET .*broker-configs\//, ['DESCRIBE_CONFIGS cluster'], { fails: 404 }],
  [/^GET .*configs/, ['DESCRIBE_CONFIGS cluster'], { name: BROKER_CONFIG.name }],
  [
    /configs/,
    ['DESCRIBE_CONFIGS cluster', 'ALTER_CONFIGS cluster'],
    { name: BROKER_CONFIG.name, input: { ...BROKER_CONFIG, data: [BROKER_CONFIG] } },
  ],
  [/consumer-groups$/, [GROUP], { lists: '$' }],
  [/\{consumer\}/, [GROUP], { fails: 404 }],
  [/\/lag/, [GROUP, DESCRIBE], { lists: '"$"' }],
  [/consumer-groups/, [GROUP]],
  [/^GET .*\/acls$/, INSPECT],
  [/^DELETE .*\/acls$/, ALTER, { query: ACL }],
  [/acls/, ALTER, { input: { ...ACL, data: [ACL] } }],
  [/^GET .*\{topic\}/, [DESCRIBE]],
]

const connect = [
  [/^GET \/(health)?$/, []],
  [/^GET \/connector(s|-plugins)$/, VIEWER],
  [/^GET \/connector-plugins/, VIEWER, { name: 'FileStreamSink' }],
  [/^GET .*(offsets|verification)$/, ALTER, { fails: 404 }],
  [/^GET /, VIEWER, { fails: 404 }],
  [/./, ALTER, { input: { name: '$', config: {} }, fails: [400, 404] }],
]

const sql = [
  [/^GET \/status$/, VIEWER],
  [/^GET \/status\//, [], { fails: 404 }],
  [/^GET \/is_valid/, [], { name: 'auto.offset.reset' }],
  [/^GET /, []],
  [/^POST \/ksql$/, [WRITE], { input: { ksql: "INSERT INTO `$` VALUES ('a');" }, hasStream: true }],
  [/^POST \/query/, [READ], { input: SELECT, hasStream: true }],
  [/^POST \/close-query$/, [], { input: { queryId: 'none' }, fails: 400 }],
  [/^POST \/inserts-stream$/, [WRITE], { input: '{"target":"`$`"}\n{"a":"b"}\n', hasStream: true }],
]

const topic = { topic: '$' }
const group = { group: '$' }
const importedLine = { ...topic, lines: [{ number: 1, text: '{"value":"a"}' }] }
const firstRecord = { ...topic, partition: 0, offset: 0 }
const webConsole = [
  [/\/denials$/, [], { input: { scope: 'cluster' } }],
  [/\/connector\/converters$/, [...ALTER, READ], { input: topic, lists: 'StringConverter' }],
  [/\/(features|cluster|cluster\/(charts|health|outage|trouble))$/, []],
  [/\/topic\/retention$/, ['DESCRIBE_CONFIGS topic $'], { input: topic, lists: 'cleanupPolicy' }],
  [/\/topic\/growth-plan$/, [DESCRIBE], { input: topic, lists: 'has 1 record' }],
  [/\/topics\/retention$/, [DESCRIBE, 'DESCRIBE_CONFIGS topic $'], { lists: '$' }],
  [/\/topic\/schemas$/, [READ], { input: topic, lists: '$-value' }],
  [/\/topic\/losses$/, [DESCRIBE], { input: topic, lists: 'deletes 1 record' }],
  [/\/topic\/empty$/, ['DELETE topic $'], { input: topic }],
  [/\/schema$/, [READ], { takesId: true }],
  [/\/connector\/keys$/, ALTER, { input: { config: { 'connector.class': 'FileStreamSink' } } }],
  [/\/cluster\/placement$/, [DESCRIBE], { input: { search: '$' }, lists: '"$"' }],
  [/\/(cluster\/quorum|balancer|users|acls)$/, INSPECT],
  [/\/balancer\//, ALTER],
  [/\/configs$/, ['DESCRIBE_CONFIGS topic $'], { input: { type: 'topic', name: '$' } }],
  [
    /\/configs\/losses$/,
    ['DESCRIBE_CONFIGS topic $'],
    { input: { type: 'topic', name: '$', config: 'retention.ms', value: '1' }, lists: 'from 7 d' },
  ],
  [
    /\/configs\/alter$/,
    ['ALTER_CONFIGS topic $'],
    { input: { type: 'topic', name: '$', config: TOPIC_CONFIG.name, value: TOPIC_CONFIG.value } },
  ],

  [/\/topics$/, [DESCRIBE], { lists: '$' }],
  [/\/(topic\/warnings|topic\/chart|group\/chart)$/, [], { input: { ...topic, ...group } }],
  [/\/topic(\/explanation)?$/, [DESCRIBE], { input: topic }],
  [/\/topic\/create$/, ['CREATE topic $-new'], { input: { topic: '$-new', configs: {} } }],
  [/\/topic\/add-partitions$/, ['ALTER topic $'], { input: { ...topic, count: 2 } }],
  [/\/topic\/delete$/, ['DELETE topic $'], { input: topic }],

  [/\/record$/, [READ], { input: { ...topic, partition: 0, offset: 0 } }],
  [
    /\/records\/(scan|export)$/,
    [READ],
    { input: { ...topic, from: 'oldest', format: 'jsonl' }, lists: 'classified' },
  ],
  [/\/records\/produce$/, [WRITE], { input: { ...topic, key: null, value: null, headers: [] } }],
  // A session knows only its own exports and imports.
  [/\/records\/(export-status|import-start)$/, [], { input: { id: 'none' } }],
  [/\/records\/import-check$/, [DESCRIBE], { input: importedLine }],
  [/\/records\/import$/, [WRITE], { input: importedLine }],
  [/\/dead-letters\/sent$/, ['DESCRIBE group sluice-resend-$'], { input: topic, lists: 'current' }],
  // The topic's record is no dead letter.
  [
    /\/dead-letters\/replace$/,
    ['WRITE transactionalId sluice-resend-$', 'DESCRIBE group sluice-resend-$', READ],
    { input: { ...topic, letter: { partition: 0, offset: 0 }, headers: [] }, fails: 409 },
  ],
  [/\/dead-letters\/plan$/, [READ, 'DESCRIBE group sluice-resend-$'], { input: topic }],
  [
    /\/dead-letters\/resend$/,
    [READ, 'DESCRIBE group sluice-resend-$', 'WRITE transactionalId sluice-resend-$'],
    { input: { ...topic, ends: [{ partition: 0, offset: 1 }] } },
  ],

  [/\/groups$/, [GROUP], { lists: '$' }],
  [/\/group(\/explanation)?$/, [GROUP], { input: group }],
  [/\/group\/reset-plan$/, [GROUP, DESCRIBE], { input: { ...group, ...topic, to: 'earliest' } }],
  // A group shows only the topics that the user may describe.
  [
    /\/group\/reset$/,
    [DESCRIBE, 'READ group $', READ],
    { input: { ...group, offsets: [{ ...firstRecord, previousOffset: 0 }] } },
  ],
  [/\/group\/pause$/, [DESCRIBE, GROUP, 'READ group $', READ], { input: { ...group, ...topic }, fails: 400 }],
  // The group is neither paused nor failing, so these change nothing.
  [/\/group\/(resume|isolate)$/, [DESCRIBE, GROUP], { input: { ...group, ...firstRecord } }],
  [/\/group\/skip-plan$/, [DESCRIBE, GROUP, READ], { input: { ...group, ...firstRecord } }],
  [
    /\/group\/skip$/,
    [DESCRIBE, GROUP, READ, 'CREATE topic dlq.$', 'WRITE topic dlq.$', 'READ group $'],
    { input: { ...group, ...firstRecord } },
  ],
  [/\/group\/losses$/, [GROUP], { input: group }],
  [/\/group\/delete$/, ['DELETE group $'], { input: group }],

  [/\/user\/create$/, ALTER, { input: CREDENTIAL }],
  [/\/user\/losses$/, INSPECT, { input: CREDENTIAL, fails: 404 }],
  [/\/user\/(set|delete)$/, ALTER, { input: CREDENTIAL, fails: 404 }],
  [/\/acls\/operations$/, []],
  [/\/acls\/create$/, ALTER, { input: ACL_RULE }],
  [/\/acl\/delete$/, ALTER, { input: CONSOLE_ACL, fails: 404 }],
  [/\/quota\/remove$/, ['ALTER_CONFIGS cluster'], { input: { entity: { user: '$' } }, fails: 404 }],
  [/\/quotas$/, ['DESCRIBE_CONFIGS cluster']],
  [
    /\/quota\/alter$/,
    ['ALTER_CONFIGS cluster'],
    { input: { entity: { user: '$' }, values: { producer_byte_rate: 1e9 } } },
  ],
  [/\/transactions(\/hanging)?$/, []],
  [
    /\/transaction\/(hanging-losses|abort-hanging)$/,
    [READ],
    { input: { ...firstRecord, startOffset: 0 }, fails: 404 },
  ],
  [/\/transaction\/abort$/, ['WRITE transactionalId $'], { input: { transactionalId: '$' }, fails: 404 }],
  [/\/usage/, INSPECT, { input: DAYS }],
  [/\/backup$/, INSPECT],
  [/\/backup\/points$/, INSPECT, { fails: 400 }],
  [/\/backup\/create$/, ALTER, { fails: 400 }],

  [/\/subjects$/, [READ], { lists: '$-value' }],
  [/\/subject(\/version)?$/, [READ], { input: { subject: '$-value', version: 1 } }],
  [/\/subject\/check$/, [READ], { input: NEW_SCHEMA }],
  [/\/subject\//, [WRITE], { input: { ...NEW_SCHEMA, compatibility: 'NONE' } }],

  [/\/(connectors|plugins)$/, VIEWER],
  [/\/sql$/, [READ], { hasStream: true, lists: '$' }],
  [/\/sql\/query(\/\w+)?$/, [], { input: { id: '$', action: 'pause', failure: 'x' }, fails: 404 }],
  [/\/sql\/plan$/, [], { input: { sql: SELECT.ksql } }],
  [/\/pipelines$/, [READ], { hasStream: true, lists: '$' }],
  [/\/plugin$/, VIEWER, { input: { name: 'FileStreamSink' } }],
  [/\/connector$/, VIEWER, { input: { name: '$' }, fails: 404 }],
  [/\/connector\/validate$/, ALTER, { input: { name: '$', config: {} } }],
  [/\/connector\//, ALTER, { input: { name: '$', config: {}, task: 0, ...firstRecord }, fails: [400, 404] }],
  [
    /\/sql\/run$/,
    [READ],
    { input: { sql: SELECT.ksql, from: 'earliest' }, hasStream: true, lists: 'classified' },
  ],
]

export const ROUTE_RIGHTS = { registry, rest, connect, sql, console: webConsole }
