/** Plans one join, and the repartitioning that brings equal keys to one task. */
import type { AsOf } from '../../../streams/state/history-store.ts'
import { isIndirectJoin, lineageOf } from '../catalog/lineage.ts'
import { SqlError } from '../errors.ts'
import { type Format, schemaTypeOf } from '../formats/format.ts'
import type { Expression, Join } from '../syntax/ast.ts'
import { column, columnsIn, printExpression } from '../syntax/expressions.ts'
import { printType, sameType } from '../types/sql-types.ts'
import type { Names } from './analysis.ts'
import { isOrderedAggregate, outputOf, type Step, type StepOf, stepsOf } from './plan.ts'
import { isKeyedBy, type Planning, type Relation, rekey } from './relation.ts'

type Sides<T> = readonly [left: T, right: T]

function keysOfCondition(condition: Expression, rightAlias: string): Sides<Expression> {
  if (condition.kind !== 'operator' || condition.operator !== '=')
    throw new SqlError(
      `A join condition must be one equality, not ${printExpression(condition)}. Put further conditions in WHERE.`,
    )
  const [first, second] = condition.operands as [Expression, Expression]
  const areRight = [first, second].map((side) => {
    const sources = new Set(columnsIn(side).map(({ source }) => source))
    if (sources.size !== 1)
      throw new SqlError(
        `Each side of ${printExpression(condition)} must use the columns of exactly one source`,
      )
    return sources.has(rightAlias)
  })
  if (areRight[0] === areRight[1])
    throw new SqlError(`${printExpression(condition)} must compare ${rightAlias} with a source before it`)
  return areRight[0] ? [second, first] : [first, second]
}

function checkSides([left, right]: Sides<Relation>, keys: Sides<Expression>, { kind, within }: Join): void {
  const leftWindow = left.step.window?.kind
  const rightWindow = right.step.window?.kind
  if (left.step.isTable && !right.step.isTable)
    throw new SqlError('A table cannot join a stream. Put the stream first.')
  if ((within === null) !== right.step.isTable)
    throw new SqlError(
      within === null
        ? 'A join of two streams needs a WITHIN clause'
        : 'WITHIN applies only to a join of two streams',
    )
  if (right.step.isTable && !isKeyedBy(right, [keys[1]]))
    throw new SqlError(`A table is joined on its whole primary key, which ${printExpression(keys[1])} is not`)
  if (right.step.isTable && !left.step.isTable && (kind === 'OUTER' || kind === 'RIGHT'))
    throw new SqlError('A stream joins a table with JOIN or LEFT JOIN')
  if ((leftWindow === undefined) !== (rightWindow === undefined))
    throw new SqlError('A windowed source can only join another windowed source')
  if ((leftWindow === 'SESSION') !== (rightWindow === 'SESSION'))
    throw new SqlError('A source with session windows can only join another one')
  if (leftWindow !== undefined && !(isKeyedBy(left, [keys[0]]) && isKeyedBy(right, [keys[1]])))
    throw new SqlError('Windowed sources are joined on their keys')
}

/** Without a grace period, the join would emit a row with nulls at once, also for a record whose match is about to arrive. */
function checkGrace({ kind, within }: Join, replaced: StepOf<'join'> | undefined): void {
  if (kind === 'INNER' || within?.graceMs !== null || replaced !== undefined) return
  throw new SqlError(
    'An outer join of two streams needs a grace period, because it reports a row as unmatched once that has ended. Add how long to wait for a late match, as in WITHIN … GRACE PERIOD 1 MINUTE.',
  )
}

/** Whether the other side can be sent to where these keys are. A key's bytes may include a schema or its id, which may differ. */
function isUsable(partitioning: Relation['partitioning']): boolean {
  if (partitioning === null || partitioning.isForeign) return false
  const { format } = partitioning
  return format === null || (schemaTypeOf(format) === null && format.name !== 'JSON_CONNECT')
}

function sameFormat(a: Format | null | undefined, b: Format | null | undefined): boolean {
  return a?.name === b?.name && a?.delimiter === b?.delimiter && a?.nullable === b?.nullable
}

function repartition(input: Step, format: Format | null, window: Step['window'], planning: Planning): Step {
  return {
    ...outputOf(input),
    kind: 'repartition',
    name: planning.stepName('repartition'),
    input,
    format,
    window,
  }
}

function copartition(sides: Sides<Relation>, planning: Planning): Sides<Relation> {
  const [left, right] = sides
  const a = left.partitioning
  const b = right.partitioning
  if (
    isUsable(a) &&
    isUsable(b) &&
    a?.partitions === b?.partitions &&
    sameFormat(a?.format, b?.format) &&
    left.step.window?.sizeMs === right.step.window?.sizeMs
  )
    return sides

  // A table stays if it can, because repartitioning would copy its state.
  const preferred = right.step.isTable && !left.step.isTable ? [right, left] : sides
  const staying =
    left.step.window === null ? preferred.find(({ partitioning }) => isUsable(partitioning)) : undefined
  // In its own format, a key that was in its place returns to its partition, and so the result keeps the order of that partition.
  const keepsFormat = a !== null && left.step.window === null && isUsable({ ...a, isForeign: false })
  const partitioning = staying?.partitioning ?? {
    format: keepsFormat ? a.format : null,
    partitions: Number.NaN,
  }
  const move = (side: Relation): Relation => {
    if (side === staying) return side
    return {
      ...side,
      partitioning,
      step: repartition(side.step, partitioning.format, left.step.window, planning),
    }
  }
  return [move(left), move(right)]
}

/**
 * A stream that gets a new key is often a history, beside a later snapshot of the table. Its records join their row's first version if they
 * are older than that. The same applies to an indirect table, which may skip the early versions of a backlog. Both hold whichever query
 * has taken that step. A running total is no snapshot: its first version would be a value of the record's future.
 */
function asOfFor([left, right]: Sides<Relation>, key: Expression, { input }: Planning): { asOf?: AsOf } {
  if (left.step.isTable || !right.step.isTable || input.keepsOldJoins) return {}
  const { written } = input.catalog
  const keepsKey = isKeyedBy(left, [key]) && !lineageOf(left.step, written).hasNewKey
  const { isRunning, isIndirect } = lineageOf(right.step, written)
  return { asOf: isRunning || (keepsKey && !isIndirect) ? 'exact' : 'or-first' }
}

/** A stream can only wait for rows that its task reads from a topic, so an indirect table is repartitioned like a foreign one. So is an aggregate that holds its input. */
function asLookup(table: Relation): Relation {
  const { partitioning } = table
  const waits = (step: Step): boolean => isIndirectJoin(step) || isOrderedAggregate(step)
  return partitioning && stepsOf(table.step).some(waits)
    ? { ...table, partitioning: { ...partitioning, isForeign: true } }
    : table
}

export function planJoin(sides: Sides<Relation>, join: Join, names: Names, planning: Planning): Relation {
  const keys = keysOfCondition(names.resolve(join.on, 'JOIN'), join.right.alias)
  const types = [planning.typeOf(keys[0], sides[0].step), planning.typeOf(keys[1], sides[1].step)] as const
  if (!sameType(...types))
    throw new SqlError(
      `The join compares ${printExpression(keys[0])} (${printType(types[0])}) with ${printExpression(keys[1])} (${printType(types[1])}). Add a CAST.`,
    )
  checkSides(sides, keys, join)

  const common = {
    name: planning.stepName('join'),
    type: join.kind,
    columns: sides.flatMap(({ step }) => step.columns),
  }
  if (!planning.mayOmitGrace) checkGrace(join, planning.replacedStep('join', common.name))
  if (sides[0].step.isTable && !isKeyedBy(sides[0], [keys[0]])) {
    if (join.kind !== 'INNER' && join.kind !== 'LEFT')
      throw new SqlError('A join on a foreign key is a JOIN or a LEFT JOIN')
    const [{ step: left }, { step: table, partitioning }] = sides
    const right = isUsable(partitioning) ? table : repartition(table, null, table.window, planning)
    return {
      ...sides[0],
      step: { ...outputOf(left), ...common, kind: 'foreign-key-join', left, right, foreignKey: keys[0] },
    }
  }

  const lookup = asOfFor(sides, keys[0], planning)
  const second = lookup.asOf === undefined ? sides[1] : asLookup(sides[1])
  const [left, right] = copartition(
    [rekey(sides[0], [keys[0]], 'JOIN', planning), rekey(second, [keys[1]], 'JOIN', planning)],
    planning,
  )

  // After an outer join either side may be null, so neither equals the key.
  const equalToKey = join.kind === 'OUTER' ? [] : [...(left.keys[0] ?? []), ...(right.keys[0] ?? [])]
  const output = {
    ...outputOf(left.step),
    ...common,
    columns: [...common.columns, { source: null, name: common.name, type: types[0] }],
  }
  return {
    step: {
      ...output,
      kind: 'join',
      left: left.step,
      right: right.step,
      within: join.within,
      ...lookup,
    },
    keys: [[...equalToKey, column(common.name)]],
    partitioning: left.partitioning,
  }
}
