/** Runs one case of a persistent query in the sandbox. */
import { isUserError } from '../../../../src/services/sql/errors.ts'
import { splitStatements } from '../../../../src/services/sql/syntax/lexer.ts'
import { parseStatement } from '../../../../src/services/sql/syntax/statement-parser.ts'
import { Sandbox } from '../../../../src/services/sql/testing/sandbox.ts'
import { printField } from '../../../../src/services/sql/types/sql-types.ts'
import { RecordError } from '../../../../src/streams/errors.ts'
import { compareRecords, encodeRecord, fixturesOf, textOf } from './case-file.ts'

/** Settings of ksqlDB's test runner, and of internals that Sluice does not have. */
const FOREIGN_PROPERTIES = /__emit|^use\.exact|query\.planner|legacy|^ksql\.sink\./

const describeColumns = (columns) =>
  columns
    .map(
      (column) =>
        `${printField(column)}${column.role === 'key' || /KEY$/.test(column.constraint) ? ' KEY' : ''}`,
    )
    .join(', ')

function compareCatalog({ sources = [] }, { catalog }: Sandbox): string | null {
  for (const { name, type, schema, keyFormat, valueFormat } of sources) {
    const source = catalog.sources.get(name)
    if (source?.kind !== type.toUpperCase()) return `${name} is not a ${type}`
    const formats = [
      [keyFormat?.format, source.keyFormat.name],
      [valueFormat?.format ?? valueFormat, source.valueFormat.name],
    ]
    if (formats.some(([wanted, got]) => wanted !== undefined && wanted.toUpperCase() !== got))
      return `${name} has the formats ${formats.join(' and ')}`
    if (schema === undefined) continue
    const columns = schema === '' ? [] : parseStatement(`CREATE STREAM S (${schema});`).columns
    const [wanted, got] = [
      describeColumns(
        columns.toSorted((a, b) => Number(/KEY$/.test(b.constraint)) - Number(/KEY$/.test(a.constraint))),
      ),
      describeColumns(source.columns),
    ]
    if (wanted !== got) return `${name} should have ${wanted}, but has ${got}`
  }
  return null
}

async function execute(run, sandbox: Sandbox): Promise<void> {
  sandbox.defaultPartitions = 4
  sandbox.session.set({ scope: 'property', name: 'ksql.fail.on.error', value: 'false' })
  for (const [name, value] of Object.entries(run.properties ?? {}))
    if (!FOREIGN_PROPERTIES.test(name)) sandbox.session.set({ scope: 'property', name, value: textOf(value) })
  const { topics, schemas } = fixturesOf(run)
  for (const topic of topics) sandbox.topics.set(topic.name, topic)
  for (const schema of schemas)
    await sandbox.schemas.register(schema.subject, schema.type, schema.text, schema)
  for (const { text } of run.statements.flatMap(splitStatements))
    if ((await sandbox.execute(text)) !== null) throw new Error('the sandbox did not execute a statement')
  for (const input of run.inputs ?? []) {
    const source = [...sandbox.catalog.sources.values()].find(({ topic }) => topic === input.topic)
    await sandbox.produce(input.topic, await encodeRecord(input, source, sandbox.schemas))
  }
}

/** Returns why the case failed, or null. */
export async function runQueryCase(run): Promise<string | null> {
  const sandbox = new Sandbox()
  try {
    await execute(run, sandbox)
  } catch (error) {
    return run.kind === 'error' && (isUserError(error) || error instanceof RecordError)
      ? null
      : `${error.name}: ${error.message}`
  }
  if (run.kind === 'error') return `accepted, but ksqlDB says: ${run.expectedException.message}`
  for (const [topic, expected] of Map.groupBy(run.outputs ?? [], (output) => output.topic)) {
    const source = [...sandbox.catalog.sources.values()].findLast((candidate) => candidate.topic === topic)
    if (source === undefined) return `the case expects records in ${topic}, an internal topic of ksqlDB`
    const difference = await compareRecords(run, expected, sandbox.recordsOf(topic), source, sandbox.schemas)
    if (difference !== null) return [difference, ...sandbox.processingLog.slice(0, 1)].join('; ')
  }
  return compareCatalog(run.post ?? {}, sandbox)
}
