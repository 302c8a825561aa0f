/**
 * Decides whether a reader's JSON Schema accepts every value that a writer's does. What the rules cannot prove
 * counts as incompatible. The rules have Confluent's names, which describe the step from writer to reader.
 */
import { addAll, type Roles } from '../compatibility.ts'
import type { Incompatibility } from '../schema.ts'
import type { WorkBudget } from '../work-budget.ts'
import { compareArrays } from './array-rules.ts'
import type { Comparison } from './comparison.ts'
import {
  allowsType,
  type Choice,
  type Conjunction,
  Conjunctions,
  type Facts,
  factsOf,
} from './conjunction.ts'
import type { JsonType, SchemaNode } from './node.ts'
import { compareObjects } from './object-rules.ts'
import { Patterns } from './patterns.ts'
import { Sameness } from './sameness.ts'
import {
  compareConditions,
  compareEnums,
  compareNegations,
  compareNumbers,
  comparePatterns,
  compareSizes,
  compareTypes,
  compareUnevaluated,
  compareUnresolved,
} from './value-rules.ts'

type Findings = readonly Incompatibility[]

export class JsonSchemaChecker {
  readonly #roles: Roles
  readonly #isLenient: boolean
  readonly #budget: WorkBudget
  readonly #conjunctions: Conjunctions
  readonly #patterns = new Patterns()
  readonly #sameness = new Sameness()
  /** A pair that is still being compared is `pending`, and becomes `assumed` when a recursion relies on it. */
  readonly #results = new Map<string, Findings | 'pending' | 'assumed'>()
  readonly #finished: string[] = []
  readonly #nextBranch = new Map<Choice, number>()

  constructor(roles: Roles, isLenient: boolean, budget: WorkBudget) {
    this.#roles = roles
    this.#isLenient = isLenient
    this.#budget = budget
    this.#conjunctions = new Conjunctions(budget)
  }

  check(reader: SchemaNode | undefined, writer: readonly (SchemaNode | undefined)[]): Findings {
    return reader ? this.#all(reader, this.#conjunctions.of(writer)) : []
  }

  #all(reader: SchemaNode, writer: Conjunction): Findings {
    const { nodes, choices } = this.#conjunctions.of([reader])
    const found: Incompatibility[] = []
    for (const condition of [...nodes, ...choices]) addAll(found, this.#once(condition, writer))
    return found
  }

  #once(reader: SchemaNode | Choice, writer: Conjunction): Findings {
    this.#budget.spend(writer.nodes.length + writer.choices.length)
    const key = `${this.#conjunctions.id(reader)}:${this.#conjunctions.key(writer)}`
    const known = this.#results.get(key)
    if (typeof known === 'object') return known
    this.#results.set(key, known ? 'assumed' : 'pending')
    if (known) return []
    const finishedBefore = this.#finished.length
    const found = this.#budget.descend(() => this.#compare(reader, writer))
    // What passed since may have passed only because this pair was assumed to.
    if (found.length > 0 && this.#results.get(key) === 'assumed')
      for (const later of this.#finished.splice(finishedBefore)) this.#results.delete(later)
    this.#results.set(key, found)
    if (found.length === 0) this.#finished.push(key)
    return found
  }

  #compare(reader: SchemaNode | Choice, writer: Conjunction): Findings {
    if (this.#isUnchanged(reader, writer)) return []
    const facts = factsOf(writer.nodes, this.#budget)
    if (facts.types.length === 0) return []
    const [choice, ...others] = writer.choices
    if (!choice)
      return 'branches' in reader ? this.#anyBranch(reader, facts) : this.#applyRules(reader, facts)
    if (others.length > 0 && this.#holdsForPart(reader, writer)) return []
    const found: Incompatibility[] = []
    const rest = { nodes: writer.nodes, choices: others }
    for (const branch of choice.branches)
      addAll(found, this.#once(reader, this.#conjunctions.of([branch], rest)))
    if (!('branches' in reader)) return found
    const [refusal] = found.filter(({ path }) => path === reader.location)
    if (refusal && reader.branches.length < choice.branches.length)
      return found.map((other) =>
        other.path === reader.location ? { ...other, rule: 'SUM_TYPE_NARROWED' } : other,
      )
    if (found.length > 0 || reader.keyword === 'anyOf' || choice.keyword === 'oneOf') return found
    return this.#mayOverlap(reader) && !this.#nestsChoice(reader, writer, choice)
      ? [this.#combinatorChanged(reader)]
      : []
  }

  /** Whether the reader's condition is also one of the writer's. */
  #isUnchanged(reader: SchemaNode | Choice, { nodes, choices }: Conjunction): boolean {
    if (!('branches' in reader)) return nodes.some((node) => this.#sameness.isSame(reader, node))
    return choices.some(
      ({ keyword, branches }) =>
        keyword === reader.keyword &&
        branches.length === reader.branches.length &&
        branches.every((branch, index) =>
          this.#sameness.isSame(reader.branches[index] as SchemaNode, branch),
        ),
    )
  }

  /** Whether the writer's `anyOf` is still one, inside the only branch of the reader's `oneOf` that its values can match. */
  #nestsChoice({ branches }: Choice, writer: Conjunction, choice: Choice): boolean {
    const written = new Set(choice.branches.flatMap((branch) => this.#typesOf(branch)))
    const [only, rival] = branches.filter((branch) => this.#typesOf(branch).some((type) => written.has(type)))
    if (only === undefined || rival !== undefined) return false
    return this.#conjunctions.of([only]).choices.length > 0 && this.#all(only, writer).length === 0
  }

  /** Combining the branches of several choices is exponential, and one choice usually suffices. */
  #holdsForPart(reader: SchemaNode | Choice, { nodes, choices }: Conjunction): boolean {
    return choices.some((choice) => this.#once(reader, { nodes, choices: [choice] }).length === 0)
  }

  #anyBranch(reader: Choice, writer: Facts): Findings {
    const whole = { nodes: writer.nodes, choices: [] }
    // Branches mostly keep their order, so continuing after the last match avoids comparing all pairs.
    const start = this.#nextBranch.get(reader) ?? 0
    for (let offset = 0; offset < reader.branches.length; offset++) {
      const index = (start + offset) % reader.branches.length
      if (this.#all(reader.branches[index] as SchemaNode, whole).length > 0) continue
      this.#nextBranch.set(reader, index + 1)
      return []
    }
    const cases = this.#cases(writer)
    if (cases.length > 1) {
      const found: Incompatibility[] = []
      for (const node of cases)
        addAll(found, this.#once(reader, { nodes: [...writer.nodes, node], choices: [] }))
      return found
    }
    const refusal = {
      rule: 'COMBINED_TYPE_SUBSCHEMAS_CHANGED',
      path: reader.location,
      description: `No branch of "${reader.keyword}" in ${this.#roles.reader} accepts all that ${writer.nodes.at(-1)?.location ?? '#'} does in ${this.#roles.writer}`,
      remedy: 'Keep a compatible branch for it in both schemas',
    }
    // The branch of the same type with the fewest findings is most likely the one that was edited.
    const [closest = []] = reader.branches
      .filter((branch) => this.#typesOf(branch).some((type) => writer.types.includes(type)))
      .map((branch) => this.#all(branch, whole))
      .sort((left, right) => left.length - right.length)
    return [refusal, ...closest]
  }

  /** Splits the writer by value or type, since different branches may accept each. */
  #cases({ nodes, types, values }: Facts): SchemaNode[] {
    const location = nodes.at(-1)?.location ?? '#'
    if (values) return values.map((entry) => ({ location, values: new Map([entry]) }))
    return types
      .filter((type) => type !== 'integer' || !types.includes('number'))
      .map((type) => ({ location, types: [type] }))
  }

  #typesOf(schema: SchemaNode): readonly JsonType[] {
    return factsOf(this.#conjunctions.of([schema]).nodes, this.#budget).types
  }

  #mayOverlap({ branches }: Choice): boolean {
    const types = branches.flatMap((branch) => this.#typesOf(branch))
    return new Set(types).size < types.length
  }

  #combinatorChanged(reader: Choice): Incompatibility {
    return {
      rule: 'COMBINED_TYPE_CHANGED',
      path: reader.location,
      description: `A value may match several branches of "anyOf" in ${this.#roles.writer}, which "oneOf" refuses in ${this.#roles.reader}`,
      remedy: 'Use the same keyword in both schemas',
    }
  }

  #applyRules(reader: SchemaNode, writer: Facts): Findings {
    const found: Incompatibility[] = []
    const comparison: Comparison = {
      reader,
      writer,
      roles: this.#roles,
      isLenient: this.#isLenient,
      budget: this.#budget,
      check: (schema, written) => this.check(schema, written),
      matches: (pattern, text) => this.#patterns.test(pattern, text, this.#budget),
      include: (others) => addAll(found, others),
      report(rule, where, description, remedy) {
        const path = typeof where === 'string' ? `${reader.location}/${where.slice(0, 200)}` : where.location
        addAll(found, [{ rule, path, description, remedy }])
      },
    }
    const applies = (type: JsonType): boolean => writer.types.includes(type) && allowsType(reader, type)
    compareTypes(comparison)
    compareEnums(comparison)
    if (applies('integer') || applies('number')) compareNumbers(comparison)
    if (applies('string')) {
      compareSizes(comparison, 'string')
      comparePatterns(comparison)
    }
    if (applies('array')) {
      compareSizes(comparison, 'array')
      compareArrays(comparison)
      compareUnevaluated(comparison, 'unevaluatedItems')
    }
    if (applies('object')) {
      compareSizes(comparison, 'object')
      compareObjects(comparison)
      compareUnevaluated(comparison, 'unevaluatedProperties')
    }
    compareUnresolved(comparison)
    compareNegations(comparison)
    compareConditions(comparison)
    return found
  }
}
