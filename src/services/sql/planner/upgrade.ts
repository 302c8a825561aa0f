/** Checks that CREATE OR REPLACE keeps what exists readable: the records of a topic, and the state of a query. */
import { describeKind, type Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { printExpression } from '../syntax/expressions.ts'
import { printField, printType } from '../types/sql-types.ts'
import { type Step, stepsOf } from './plan.ts'

function startsWith(next: readonly string[], old: readonly string[]): boolean {
  return old.every((item, index) => item === next[index])
}

export function checkReplacement(old: Source, next: Source): void {
  const refuse = (what: string): never => {
    throw new SqlError(`Cannot replace ${describeKind(old)}: ${what}. Drop it and create it again.`)
  }
  if (old.isReadOnly || next.isReadOnly) refuse('CREATE SOURCE does not support that')
  for (const property of ['kind', 'topic', 'keyFormat', 'valueFormat', 'window', 'timestamp'] as const)
    if (JSON.stringify(old[property]) !== JSON.stringify(next[property]))
      refuse(`its ${property.replace('F', ' f')} would change`)
  const describe = ({ columns }: Source): string[] =>
    columns.map((column) => `${printField(column)} ${column.role} ${column.headerKey}`)
  if (!startsWith(describe(next), describe(old))) refuse('columns can only be added, at the end')
}

/** What the step's stores and topics mean. Only a source's may grow, because its rows are read by position. */
function stateOf(step: Step): string[] {
  const layout = step.columns.map(printField)
  switch (step.kind) {
    case 'source':
      return [step.source.name, ...(step.isTable ? layout : [])]
    case 'rekey':
      return [step.keys.map(printExpression).join()]
    case 'repartition':
      return [JSON.stringify(step.format), layout.join()]
    case 'aggregate':
      return [
        JSON.stringify([step.windows, step.emitsFinal, step.keepsKey, step.keyTypes.map(printType)]),
        [...step.groupBy, ...step.calls].map(printExpression).join(),
        layout.join(),
      ]
    case 'join':
    case 'foreign-key-join':
      return [
        JSON.stringify([step.type, step.kind === 'join' ? step.within : printExpression(step.foreignKey)]),
        layout.join(),
      ]
    default:
      return []
  }
}

const statefulSteps = (root: Step): Step[] => stepsOf(root).filter((step) => stateOf(step).length > 0)

/** The first step that keeps `next` from continuing with the state of `old`. */
export function changedStep(old: Step, next: Step): Step | undefined {
  const before = statefulSteps(old)
  const after = statefulSteps(next)
  return (
    after.find(
      (step, index) =>
        step.kind !== before[index]?.kind || !startsWith(stateOf(step), stateOf(before[index] as Step)),
    ) ?? before[after.length]
  )
}

export function checkUpgrade(old: Step, next: Step): void {
  const changed = changedStep(old, next)
  if (changed !== undefined)
    throw new SqlError(
      `The new query has another ${changed.kind} step, so it cannot continue from the old one's state. Only filters and the selected columns can change. Drop the old one first.`,
    )
}
