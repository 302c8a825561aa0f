/** Resolves the names of a query against its sources, and names its columns. */
import { isSystemColumn } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import type { Column } from '../expressions/compiled.ts'
import type { ColumnReference, Expression, SelectItem } from '../syntax/ast.ts'
import { column, printExpression, rewrite } from '../syntax/expressions.ts'
import { printType, type SqlType } from '../types/sql-types.ts'

/** A stream, table or subquery in FROM or JOIN. */
export interface Named {
  readonly alias: string
  readonly columns: readonly Column[]
  /** What `*` stands for. */
  readonly listed: readonly string[]
}

export interface Selected {
  readonly name: string
  readonly expression: Expression
}

const NUMBERED = /^(.*)_(\d{1,9})$/

export class Names {
  readonly #relations: readonly Named[]
  /** Columns without a source, such as the key of an outer join. */
  readonly #synthetic = new Set<string>()
  /** By stem, the numbers that a column has. A name without one has 0. */
  readonly #suffixes = new Map<string, Set<number>>()
  readonly #fillsGaps: boolean

  constructor(relations: readonly Named[], fillsGaps = true) {
    const repeated = relations.find(
      ({ alias }, index) => relations.findIndex((other) => other.alias === alias) !== index,
    )
    if (repeated !== undefined)
      throw new SqlError(`The name or alias ${repeated.alias} is used twice in the query`)
    this.#relations = relations
    this.#fillsGaps = fillsGaps
    for (const { name } of relations.flatMap(({ columns }) => columns)) {
      const [, stem = name, suffix = 0] = NUMBERED.exec(name) ?? []
      this.#suffixesOf(stem).add(Number(suffix))
    }
  }

  /** A name like `base` that no column of a source has, and that was not returned before. */
  generate(base = 'KSQL_COL_0'): string {
    const [, stem = base, own] = NUMBERED.exec(base) ?? []
    const taken = this.#suffixesOf(stem)
    let suffix = Math.max(Number(own ?? 0), ...(this.#fillsGaps ? [] : taken))
    while (taken.has(suffix)) suffix++
    taken.add(suffix)
    return suffix === 0 && own === undefined ? base : `${stem}_${suffix}`
  }

  /** Whether `*` has the column. */
  isListed({ source, name }: ColumnReference): boolean {
    return this.#relations.some(({ alias, listed }) => alias === source && listed.includes(name))
  }

  addSynthetic(name: string): ColumnReference {
    this.#synthetic.add(name)
    return column(name)
  }

  /** Gives every column its source. */
  resolve(expression: Expression, clause: string): Expression {
    return rewrite(expression, (part) =>
      part.kind === 'column' ? this.#resolveColumn(part, clause) : undefined,
    )
  }

  /** `extra` is what `*` has in addition to the columns of the sources. */
  select(
    items: readonly SelectItem[],
    extra: readonly Selected[],
    typeOf: (expression: Expression) => SqlType,
  ): Selected[] {
    return items.flatMap((item): Selected[] => {
      if (item.kind === 'all')
        return item.source === null
          ? [...extra, ...this.#relations.flatMap((relation) => this.#all(relation))]
          : this.#all(this.#relation(item.source))
      const expression = this.resolve(item.expression, 'SELECT')
      if (item.kind === 'fields') {
        const type = typeOf(expression)
        if (type.kind !== 'STRUCT')
          throw new SqlError(`->* needs a STRUCT, but ${printExpression(expression)} is ${printType(type)}`)
        return type.fields.map(({ name }) => ({
          name,
          expression: { kind: 'field', name, operands: [expression] },
        }))
      }
      const name = item.alias ?? this.nameOf(expression)
      if (isSystemColumn(name) && !(expression.kind === 'column' && expression.name === name))
        throw new SqlError(`${name} is a reserved column name, and cannot be an alias`)
      return [{ name, expression }]
    })
  }

  /** In a join, a column that several sources have is prefixed with its own. */
  nameOf(expression: Expression): string {
    if (expression.kind !== 'column')
      return this.generate(expression.kind === 'field' ? expression.name : undefined)
    const { source, name } = expression
    return source !== null && this.#having(name).length > 1 ? `${source}_${name}` : name
  }

  #suffixesOf(stem: string): Set<number> {
    if (!this.#suffixes.has(stem)) this.#suffixes.set(stem, new Set())
    return this.#suffixes.get(stem) as Set<number>
  }

  #all({ alias, listed }: Named): Selected[] {
    return listed.map((name) => ({
      name: this.#relations.length > 1 ? `${alias}_${name}` : name,
      expression: column(name, alias),
    }))
  }

  #having(name: string): Named[] {
    return this.#relations.filter(({ columns }) => columns.some((candidate) => candidate.name === name))
  }

  #relation(alias: string): Named {
    const relation = this.#relations.find((candidate) => candidate.alias === alias)
    if (relation === undefined)
      throw new SqlError(
        `${alias} is not a stream, table or alias of this query. For a field of a STRUCT, use ->.`,
      )
    return relation
  }

  #resolveColumn(reference: ColumnReference, clause: string): ColumnReference {
    const { source, name } = reference
    const owner = source === null ? null : this.#relation(source)
    if (this.#synthetic.has(name) && (owner === null || this.#having(name).length === 0)) return column(name)
    const [first, ...others] = this.#having(name).filter((relation) => owner === null || relation === owner)
    if (first === undefined)
      throw new SqlError(`Column ${printExpression(reference)} in ${clause} does not exist`)
    if (others.length > 0)
      throw new SqlError(
        `Column ${name} in ${clause} is ambiguous. Write ${[first, ...others].map(({ alias }) => printExpression(column(name, alias))).join(' or ')}.`,
      )
    return column(name, first.alias)
  }
}
