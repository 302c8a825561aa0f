/** The console's API: the input and the output of each endpoint under `/api`. Names are parameters, never part of a path. */

import { OPERATION_NAMES, RESOURCE_TYPE_NAMES, ROLES } from '../../../admin-tools/access/tables.ts'
import * as s from '../../common/http/api/schema.ts'
import { verificationReport } from '../../common/http/api/verification.ts'
import * as connect from './connect.ts'
import { ABILITY_SCOPES, COMPATIBILITY_LEVELS } from './constants.ts'
import { at, connectorName, name, nameOfAtMost, partition, strings, subject, text } from './fields.ts'
import { pipelinesView } from './pipelines.ts'
import { reading } from './readings.ts'
import * as records from './records.ts'
import * as sql from './sql.ts'
import * as views from './views.ts'

const OFFSETS_MAX = 100_000
const ACLS_MAX = 100
const LINES = ['application/x-ndjson']

const nothing = s.custom({ type: 'null' }, 'null', () => null)

/** A GET, with its input in the query string. */
function query<Input extends s.Fields, Output>(summary: string, input: Input, output: s.Schema<Output>) {
  return { method: 'GET', isChange: false, summary, input, output } as const
}

/** A POST, with its input as JSON. Read-only mode refuses it. */
function command<Input extends s.Fields, Output = null>(
  summary: string,
  input: Input,
  output?: s.Schema<Output>,
) {
  return {
    method: 'POST',
    isChange: true,
    summary,
    input,
    output: output ?? (nothing as s.Schema<Output>),
  } as const
}

/** A POST that read-only mode allows. */
function post<Input extends s.Fields, Output>(summary: string, input: Input, output: s.Schema<Output>) {
  return { method: 'POST', isChange: false, summary, input, output } as const
}

const topic = { topic: name }
const group = { group: name }
const named = { name: connectorName }
const connectorInput = { ...named, config: connect.connectorConfig }
const haltedRecord = { ...named, ...connect.haltedRecord.fields }
const configOwner = { type: s.choice(['topic', 'broker', 'group']), name }
const login = { user: name, password: name }
/** For `editIfUnchanged`. A page must pass it, and another caller may omit it. */
const edit = {
  seen: s.described(
    'The state that the edit replaces. If the object has another, the response is 409.',
    s.withDefault<string | null>(s.nullable(s.string), null),
  ),
}
const count = s.object({ count: s.integer })
const transferId = nameOfAtMost(100)
const transactionStart = { ...topic, partition, startOffset: s.natural }
const topicEnds = s.array(views.partitionOffset)

const resetInput = {
  ...group,
  topic: s.described('The default is every topic with committed offsets.', s.optional(name)),
  partition: s.optional(partition),
  to: s.choice(['earliest', 'latest', 'time', 'offset', 'shift']),
  at,
}
export type ResetInput = s.InferFields<typeof resetInput>

const day = s.custom({ type: 'string', format: 'date' }, 'a day such as 2026-03-15', (value) =>
  new Date(`${value}T00:00:00Z`).toJSON()?.slice(0, 10) === value ? String(value) : undefined,
)
/** `from` and `to` are the first and the last day, in UTC. */
const usageInput = { from: day, to: day, by: s.choice(['topic', 'principal', 'both']) }
export type UsageInput = s.InferFields<typeof usageInput>

const loginInput = {
  mechanism: s.choice(views.MECHANISMS),
  username: s.withDefault(s.string, ''),
  password: s.described('The token for oauthbearer.', name),
}
export type LoginInput = s.InferFields<typeof loginInput>

export const ENDPOINTS = {
  session: query('Describe the session', {}, views.sessionView),
  login: post('Log in with Kafka credentials', loginInput, views.sessionView),
  logout: post('End the session', {}, views.sessionView),

  features: query('List the optional features', {}, s.array(views.feature)),
  denials: query(
    'List what the user may not do, with the reasons',
    { scope: s.choice(ABILITY_SCOPES), name: s.optional(name) },
    s.record(s.string),
  ),
  cluster: query('Describe the brokers', {}, views.clusterView),
  'cluster/health': query('Get the verdict of `sluice status`', {}, reading(views.healthView)),
  'cluster/outage': query(
    'Say why the cluster as a whole does not work',
    {},
    s.object({ problem: s.nullable(s.string) }),
  ),
  'cluster/trouble': query(
    'List the disks, connectors, queries and services that need attention',
    {},
    s.array(views.trouble),
  ),
  'cluster/quorum': query('Describe the metadata quorum', {}, views.quorumView),
  'cluster/charts': query(
    'Get the recent throughput, lag and disk use',
    {},
    s.object({
      throughput: views.chart,
      lag: views.chart,
      disk: views.chart,
      lags: s.described(
        'The groups that lag most in the last sample, the highest first.',
        s.array(s.object({ groupId: s.string, lag: s.integer })),
      ),
    }),
  ),
  'cluster/placement': query(
    'Show the replicas by broker',
    { search: s.optional(text), hidesInternal: s.optional(s.flag) },
    views.placementView,
  ),
  balancer: query("Describe the balancer's plan", {}, views.balancerView),
  'balancer/run': command('Make the balancer run', {}),
  'balancer/stop': command('Make the balancer stop', {}),
  configs: query('List the configs of a topic, broker or group', configOwner, s.array(views.configView)),
  'configs/losses': query(
    'Say what setting a config destroys, or resetting it without a value',
    {
      ...configOwner,
      config: name,
      value: s.optional(text),
    },
    strings,
  ),
  'configs/alter': command('Set a config, or reset it with null', {
    ...configOwner,
    config: name,
    value: s.nullable(text),
    ...edit,
  }),

  topics: query('List the topics', {}, s.array(views.listedTopic)),
  'topics/retention': query(
    'List the retention of the topics whose configs the user may describe',
    {},
    s.array(s.object({ name: s.string, ...views.retentionView.fields })),
  ),
  topic: query('Describe a topic', topic, views.topicDetails),
  'topic/warnings': query("List the warnings about a topic's replication", topic, strings),
  'topic/retention': query("Get a topic's retention", topic, reading(views.retentionView)),
  'topic/schemas': query(
    "Get the latest schemas of a topic's keys and values",
    topic,
    s.object({ key: s.nullable(views.topicSchema), value: s.nullable(views.topicSchema) }),
  ),
  'topic/chart': query("Get a topic's recent throughput", topic, views.chart),
  'topic/explanation': query("Explain a topic's replication and retention", topic, views.explanationView),
  'topic/create': command('Create a topic', {
    ...topic,
    partitions: s.optional(s.between(1, 2 ** 31 - 1)),
    replicationFactor: s.optional(s.between(1, 2 ** 15 - 1)),
    configs: s.record(text),
  }),
  'topic/growth-plan': query("Say what more partitions would do to a topic's keys", topic, strings),
  'topic/add-partitions': command("Raise a topic's number of partitions", {
    ...topic,
    count: s.between(1, 2 ** 31 - 1),
  }),
  'topic/losses': query(
    'Say what emptying or deleting a topic destroys',
    { ...topic, deletes: s.optional(s.boolean) },
    s.object({ losses: strings, topicId: s.string, ends: s.nullable(topicEnds) }),
  ),
  'topic/empty': command(
    "Delete a topic's records before `ends`, and count the later ones",
    { ...topic, ...edit, ends: s.nullable(topicEnds) },
    count,
  ),
  'topic/delete': command('Delete a topic', { ...topic, ...edit }, s.object({ warnings: strings })),

  record: query(
    'Get a whole record',
    { ...topic, ...records.recordPosition.fields, ...records.decodingInput },
    records.recordView,
  ),
  'records/scan': {
    ...post('Stream a page or a live tail of records, as JSON lines', records.scanInput, records.scanEvent),
    produces: LINES,
  },
  'records/export': {
    ...query(
      'Download all matching records',
      { ...records.selectionInput, format: s.choice(['jsonl', 'csv']), id: s.optional(transferId) },
      s.string,
    ),
    produces: [...LINES, 'text/csv'],
  },
  'records/export-status': query('Get the outcome of an export', { id: transferId }, records.exportStatus),
  'records/produce': command('Produce a record', records.recordInput, records.producedRecord),
  'records/import-check': command('Check JSON lines against a topic', records.importInput),
  'records/import-start': command('Get the id for an import', {}, s.object({ id: s.string })),
  'records/import': command(
    'Produce records from JSON lines. With an id, a batch that arrives again gets its first result.',
    { ...records.importInput, id: s.optional(transferId), sequence: s.withDefault(s.natural, 0) },
    records.importResult,
  ),
  'dead-letters/sent': query(
    'List the dead letters that have been sent',
    topic,
    reading(records.sentLetters),
  ),
  'dead-letters/replace': command(
    "Send an edited record to a dead letter's source, and mark the letter as sent",
    records.editedLetterInput,
    s.object({ warnings: strings }),
  ),
  'dead-letters/plan': query(
    'Preview sending dead letters again',
    records.resendInput,
    s.object({
      count: s.integer,
      sendCount: s.integer,
      preview: strings,
      ends: s.array(records.recordPosition),
    }),
  ),
  'dead-letters/resend': command(
    'Send dead letters again, each once',
    {
      ...records.resendInput,
      ends: s.described('Those of the preview.', s.array(records.recordPosition, OFFSETS_MAX)),
    },
    count,
  ),

  groups: query('List the groups', {}, s.array(views.groupSummary)),
  group: query('Describe a group', group, views.groupView),
  'group/chart': query("Get a group's recent lag", group, views.chart),
  'group/explanation': query("Explain a group's rebalances and lag", group, views.groupExplanation),
  'group/reset-plan': query(
    'Preview an offset reset',
    resetInput,
    s.object({ offsets: s.array(views.plannedOffset), warnings: strings }),
  ),
  'group/reset': command("Commit a group's offsets", {
    ...group,
    offsets: s.array(views.plannedOffset, OFFSETS_MAX),
  }),
  'group/pause': command("Take a group's topics, or one of them, from its members", {
    ...group,
    topic: s.optional(name),
    durationMs: s.optional(s.natural),
  }),
  'group/resume': command("End a group's pauses, or that of one topic", {
    ...group,
    topic: s.optional(name),
  }),
  'group/isolate': command('Let a group handle the records before the one at which it fails', {
    ...group,
    topic: name,
    partition,
    offset: s.optional(s.natural),
  }),
  'group/skip-plan': query(
    'Preview skipping the records at which a group fails',
    { ...group, topic: s.optional(name), partition: s.optional(partition), offset: s.optional(s.natural) },
    s.array(views.plannedSkip),
  ),
  'group/skip': command(
    "Copy records to a group's dead letter topic, and move the group past them",
    { ...group, ...views.partitionOffset.fields },
    s.object({ count: s.integer, deadLetterTopic: s.string }),
  ),
  'group/losses': query('Say what deleting a group destroys', group, strings),
  'group/delete': command('Delete a group', group),

  schema: query('Get a schema by its id', { id: s.natural }, s.object(views.schemaText)),
  subjects: query('List the subjects', {}, strings),
  subject: query("List a subject's versions", { subject }, views.subjectView),
  'subject/version': query(
    'Get a version of a subject',
    { subject, version: s.between(1) },
    views.schemaVersion,
  ),
  'subject/check': post(
    "Check a schema's compatibility",
    { subject, ...views.schemaText },
    s.object({ isCompatible: s.boolean, messages: strings }),
  ),
  'subject/register': command(
    'Register a schema',
    { subject, ...views.schemaText, ...edit },
    s.object({ id: s.integer, version: s.integer, isNew: s.boolean }),
  ),
  'subject/set-compatibility': command("Set a subject's compatibility level", {
    subject,
    compatibility: s.choice<string>(COMPATIBILITY_LEVELS),
    ...edit,
  }),
  'subject/delete': command('Soft-delete a subject', { subject }),

  connectors: query('List the connectors', {}, s.array(connect.connectorSummary)),
  connector: query('Describe a connector', named, connect.connectorView),
  'connector/offsets': query("List a connector's offsets", named, s.array(connect.connectorOffset)),
  plugins: query("List Connect's plugins", {}, s.array(connect.pluginSummary)),
  plugin: query("Describe a plugin's configs", named, s.array(connect.pluginKey)),
  'connector/keys': post(
    'Describe the configs of a connector, its converters and its transforms',
    { config: connect.connectorConfig },
    s.array(connect.pluginKey),
  ),
  // It connects to the servers that the config names, so it is guarded like a change.
  'connector/validate': command('Validate a config', connectorInput, s.array(connect.configProblem)),
  'connector/try': command("Try a sink's config on a record", connectorInput, connect.recordTrial),
  'connector/converters': query(
    'Suggest converters from a record of a topic',
    topic,
    connect.connectorConfig,
  ),
  'connector/create': command('Create a connector', connectorInput),
  'connector/update': command("Replace a connector's config", { ...connectorInput, ...edit }),
  'connector/pause': command('Pause a connector', named),
  'connector/resume': command('Resume a connector', named),
  'connector/stop': command('Stop a connector', named),
  'connector/restart': command('Restart a connector and its tasks', { ...named, onlyFailed: s.flag }),
  'connector/restart-task': command('Restart a task', { ...named, task: s.natural }),
  'connector/skip-losses': query('Say what skipping a record leaves out', haltedRecord, strings),
  'connector/skip': command('Skip the record at which a sink has halted', haltedRecord),
  'connector/reset-offsets': command("Reset a stopped connector's offsets", named),
  'connector/verification': query(
    "Get the progress or the result of a connector's last verification",
    named,
    s.nullable(verificationReport),
  ),
  'connector/verify': command("Compare a connector's tables with its topics", { ...named, repair: s.flag }),
  'connector/cancel-verification': command('Cancel that', named),
  'connector/losses': query('Say what deleting a connector destroys and leaves', named, strings),
  'connector/delete': command('Delete a connector', named),

  users: query('List the SCRAM users, with their use', {}, views.userList),
  'user/create': command('Create a user', login),
  'user/set': command("Change a user's password", login),
  'user/losses': query('Say what the deletion of a user destroys', { user: name }, strings),
  'user/delete': command('Delete a user', { user: name }),
  acls: query('List all ACLs, or those that apply to a user', { user: s.optional(name) }, s.array(views.acl)),
  'acls/operations': query('List the operations of each type of resource', {}, s.record(strings)),
  'acls/create': command(
    'Create the ACLs of a rule, and count the new ones',
    {
      principal: name,
      resources: s.array(s.object({ resourceType: s.choice<string>(RESOURCE_TYPE_NAMES), name }), ACLS_MAX),
      operations: s.array(s.choice<string>(OPERATION_NAMES), ACLS_MAX),
      roles: s.array(s.choice(ROLES), ROLES.length),
      isPrefix: s.boolean,
      isDeny: s.boolean,
      host: name,
    },
    count,
  ),
  'acl/delete': command('Delete an ACL', views.acl.fields),
  quotas: query('List the client quotas', {}, s.array(views.quota)),
  'quota/alter': command('Set quotas, such as 10MB. Null removes one.', {
    entity: views.quota.fields.entity,
    values: s.record(s.nullable(s.scalar)),
    ...edit,
  }),
  'quota/remove': command('Remove all quotas of an entity', { entity: views.quota.fields.entity, ...edit }),
  transactions: query('List the open transactions', {}, s.array(views.transactionView)),
  'transaction/abort': command('Abort a transaction and fence its producer, unless it has ended', {
    transactionalId: name,
    startTimeMs: s.nullable(s.integer),
  }),
  'transactions/hanging': query(
    'List the open transactions that no coordinator lists',
    {},
    s.object({
      transactions: s.array(views.hangingTransaction),
      uncheckedCount: s.described(
        'The partitions that the user may not read, or that are unavailable.',
        s.natural,
      ),
    }),
  ),
  'transaction/hanging-losses': query(
    'Say what aborting such a transaction destroys',
    transactionStart,
    strings,
  ),
  'transaction/abort-hanging': command('Abort a transaction in one partition', transactionStart),
  backup: query('Show whether backups keep up', {}, views.backupView),
  'backup/points': query('List the restore points, newest first', {}, views.restorePointsView),
  'backup/create': command('Create a restore point', {}, s.object({ id: s.string })),
  usage: query('Report usage and cost', usageInput, views.usageView),
  'usage/export': {
    ...query('Download usage and cost as CSV', usageInput, s.string),
    produces: ['text/csv'],
  },

  pipelines: query('List the connectors, queries and topics that records pass through', {}, pipelinesView),

  sql: query('List the streams, tables, queries and functions', {}, sql.sqlOverview),
  'sql/query': query('Describe a persistent query', { id: name }, s.array(sql.section)),
  'sql/query/status': query(
    "Get a persistent query's problems, warnings and plan",
    { id: name },
    sql.queryView,
  ),
  'sql/query/control': command('Pause, resume or terminate a persistent query', {
    id: name,
    action: s.choice(['pause', 'resume', 'terminate']),
  }),
  'sql/query/skip': command('Skip a failure at which a persistent query has halted', {
    id: name,
    failure: text,
  }),
  'sql/plan': post('Split SQL into its statements, and run none', { sql: text }, s.array(sql.sqlStatement)),
  // Whether read-only mode refuses it depends on the statements.
  'sql/run': {
    ...post('Run SQL, and stream its results', sql.sqlRunInput, sql.sqlRunEvent),
    produces: LINES,
  },
}

type Table = typeof ENDPOINTS
export type Endpoint = keyof Table
export type InputOf<Name extends Endpoint> = s.InferFields<Table[Name]['input']>
export type OutputOf<Name extends Endpoint> = s.Infer<Table[Name]['output']>

type Signatures<Method> = {
  [Name in Endpoint as Table[Name]['method'] extends Method ? Name : never]: [InputOf<Name>, OutputOf<Name>]
}
export type Queries = Signatures<'GET'>
export type Commands = Signatures<'POST'>
