/** Chooses a function's overload, and converts the arguments. */
import { messageOf } from '../../../common/errors.ts'
import { EvaluationError, SqlError } from '../errors.ts'
import type {
  Accumulator,
  AggregateFunction,
  CallSite,
  Implementation,
  ScalarFunction,
  ScalarOverload,
} from '../functions/definition.ts'
import {
  type Argument,
  type Bindings,
  bind,
  type Parameter,
  type Pattern,
  parametersFor,
  parseSignature,
  resolvePattern,
} from '../functions/signature.ts'
import type { Call, Lambda } from '../syntax/ast.ts'
import { columnsIn, partsOf, printExpression } from '../syntax/expressions.ts'
import { checkedDouble } from '../types/ranges.ts'
import { isNumeric, printType, type Row, type SqlType, type SqlValue, typesIn } from '../types/sql-types.ts'
import { BudgetError } from './budget.ts'
import { type Compile, type Compiled, cast, type Scope } from './compiled.ts'

type Overload = Pick<ScalarOverload, 'signature' | 'resultOf'>

/** Of an error and its entry in the processing log, which a lambda can cause for each item. */
const FAILURE_COST = 1_000

interface Resolved<Chosen> extends CallSite {
  readonly overload: Chosen
  readonly parameters: readonly Parameter[]
  readonly operands: readonly Compiled[]
}

/** It evaluates to a function, which sets the parameters and evaluates the body on the current row. */
function compileLambda(
  lambda: Lambda,
  pattern: Extract<Pattern, { is: 'lambda' }>,
  bindings: Bindings,
  scope: Scope,
  compile: Compile,
): Compiled {
  let current: SqlValue[] = []
  const variables = new Map(scope.variables)
  for (const [index, name] of lambda.parameters.entries())
    variables.set(name, {
      type: resolvePattern(pattern.parts[index] as Pattern, bindings),
      evaluate: () => current[index] ?? null,
    })

  const body = compile(lambda.operands[0] as Lambda, { ...scope, variables })
  const known = resolvePattern(pattern.result, bindings)
  const fits = Number.isFinite(bind(pattern.result, body.type, bindings))
  if (!fits || (known.kind !== 'NULL' && known.kind !== resolvePattern(pattern.result, bindings).kind))
    throw new SqlError(
      `The lambda ${printExpression(lambda)} returns ${printType(body.type)}, but must return ${printType(known)}`,
    )

  const { type, evaluate } = cast(body, resolvePattern(pattern.result, bindings))
  const callable =
    (row: Row) =>
    (...values: SqlValue[]): SqlValue => {
      current = values
      return evaluate(row)
    }
  return { type, evaluate: callable as unknown as Compiled['evaluate'] }
}

function resolve<Chosen extends Overload>(
  call: Call,
  overloads: readonly Chosen[],
  scope: Scope,
  compile: Compile,
): Resolved<Chosen> {
  const given = call.operands.map((operand) =>
    operand.kind === 'lambda' ? operand : compile(operand, scope),
  )
  const argumentTypes = given.map(
    (operand): Argument => ('type' in operand ? operand.type : operand.parameters.length),
  )
  const candidates = overloads.map((overload) => {
    const signature = parseSignature(overload.signature)
    const bindings = new Map<string, SqlType>()
    const parameters = parametersFor(signature, given.length)
    const cost = parameters?.reduce(
      (sum, { pattern }, index) => sum + bind(pattern, argumentTypes[index] as Argument, bindings),
      0,
    )
    return {
      overload,
      signature,
      bindings,
      parameters: parameters ?? [],
      cost: cost ?? Number.POSITIVE_INFINITY,
    }
  })

  const [best] = candidates.filter(({ cost }) => Number.isFinite(cost)).sort((a, b) => a.cost - b.cost)
  if (best === undefined) {
    const types = argumentTypes
      .map((type) => (typeof type === 'number' ? 'lambda' : printType(type)))
      .join(', ')
    throw new SqlError(
      `Function ${call.name} does not accept (${types}). It takes ${overloads.map(({ signature }) => signature.slice(0, -parseSignature(signature).resultText.length).trim()).join(' or ')}.`,
    )
  }

  const { overload, signature, bindings, parameters } = best
  const patternAt = (index: number): Pattern => (parameters[index] as Parameter).pattern
  // Lambdas come first, because their results bind types too.
  const withLambdas = given.map((operand, index) =>
    'type' in operand ? operand : compileLambda(operand, patternAt(index) as never, bindings, scope, compile),
  )
  const operands = withLambdas.map((operand, index) => {
    const type = patternAt(index).is === 'lambda' ? operand.type : resolvePattern(patternAt(index), bindings)
    return type.kind === 'NULL' ? operand : cast(operand, type)
  })

  const types = operands.map(({ type }) => type)
  const result = overload.resultOf?.(types) ?? resolvePattern(signature.result, bindings)
  if ([...typesIn(result)].some(({ kind }) => kind === 'NULL'))
    throw new SqlError(`The type of ${printExpression(call)} is unknown. Cast the NULL to a type.`)
  return { overload, parameters, operands, types, result, world: scope.functions.world, budget: scope.budget }
}

/** Undefined if it fails. TRY may expect that. */
function tryConstant({ evaluate }: Compiled): SqlValue | undefined {
  try {
    return evaluate([])
  } catch {
    return undefined
  }
}

function checkConstants(call: Call, { overload, parameters, operands }: Resolved<ScalarOverload>): void {
  if (overload.checkConstants === undefined) return
  const constants = call.operands.map((operand, index) => {
    const varies = [...partsOf(operand)].some(({ kind }) => kind === 'column' || kind === 'variable')
    return [
      parameters[index]?.name,
      varies ? undefined : (tryConstant(operands[index] as Compiled) ?? undefined),
    ]
  })

  try {
    overload.checkConstants(Object.fromEntries(constants) as never)
  } catch (error) {
    throw new SqlError(`${call.name}: ${messageOf(error)}`)
  }
}

function withFiniteResult(run: Implementation): Implementation {
  return (...values) => {
    const result = run(...values)
    return typeof result === 'number' ? checkedDouble(result, ...values) : result
  }
}

/** A table function evaluates to the array of its rows, or to null for none. */
export function compileCall(
  call: Call,
  { overloads, catchesFailures }: ScalarFunction,
  scope: Scope,
  compile: Compile,
): Compiled {
  const resolved = resolve(
    call,
    overloads,
    catchesFailures ? { ...scope, report: undefined } : scope,
    compile,
  )
  const { overload, operands } = resolved
  const { budget } = scope
  if (!scope.isRunning) checkConstants(call, resolved)

  const created = overload.create(resolved)
  if (overload.isLazy) {
    const evaluators = operands.map(({ evaluate }) => evaluate)
    return {
      type: resolved.result,
      evaluate: (row) => budget.spendOn(created(evaluators as never, row as never)),
    }
  }

  // The arguments of other functions, such as ARRAY_MAX, can hold an infinity inside.
  const checksResult =
    !scope.allowsNonFinite && resolved.result.kind === 'DOUBLE' && resolved.types.every(isNumeric)
  const run = checksResult ? withFiniteResult(created) : created
  return {
    type: resolved.result,
    evaluate(row) {
      const values = operands.map(({ evaluate }) => evaluate(row))
      try {
        return !overload.takesNulls && values.includes(null)
          ? null
          : budget.spendOn(run(...(values as never[])))
      } catch (error) {
        if (error instanceof BudgetError) throw error
        if (scope.report === undefined) throw new EvaluationError(`${call.name}: ${messageOf(error)}`)
        budget.spend(FAILURE_COST)
        scope.report(`Failed to evaluate ${printExpression(call)}: ${messageOf(error)}`)
        return null
      }
    },
  }
}

export interface CompiledAggregate {
  readonly type: SqlType
  /** The arguments that are not constants. */
  readonly inputs: readonly Compiled[]
  readonly accumulator: Accumulator<unknown>
}

/** `storedType` is the type of the result in a stored plan, which a later release keeps. */
export function compileAggregate(
  call: Call,
  { overloads }: AggregateFunction,
  config: ReadonlyMap<string, string>,
  scope: Scope,
  compile: Compile,
  storedType?: SqlType,
): CompiledAggregate {
  const resolved = resolve(call, overloads, scope, compile)
  const result = storedType ?? resolved.result
  const isConstant = (index: number): boolean => resolved.parameters[index]?.isConstant ?? false
  for (const [index, operand] of call.operands.entries())
    if (isConstant(index) && columnsIn(operand).length > 0)
      throw new SqlError(
        `Argument ${index + 1} of ${call.name} must be a constant, not ${printExpression(operand)}`,
      )

  const constants = resolved.operands
    .filter((_, index) => isConstant(index))
    .map(({ evaluate }) => evaluate([]))
  return {
    type: result,
    inputs: resolved.operands.filter((_, index) => !isConstant(index)),
    accumulator: resolved.overload.create({ ...resolved, result, constants, config }),
  }
}
