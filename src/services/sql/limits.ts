/** The limits that docs/reference/sql.md states. */

/** The text of one request. */
export const SQL_LENGTH_MAX = 1024 * 1024
/** Of expressions, types and subqueries. */
export const NESTING_MAX = 100
/** The fields of one type, counted through custom types. */
export const TYPE_SIZE_MAX = 10_000
export const JOINS_MAX = 20
export const DECIMAL_PRECISION_MAX = 400
/** What a function may build from a number: the length of a padded string, or the items of a series. */
export const GENERATED_LENGTH_MAX = 1_000_000
/** What a step of a query may compute and build for one row, in characters. `RowBudget` has the costs. */
export const ROW_BUDGET = 50_000_000
/** The items of COLLECT_LIST, COLLECT_SET and HISTOGRAM for one key. */
export const COLLECTED_ITEMS_DEFAULT = 1_000
/** Of COUNT_DISTINCT for one key. Its state must fit into one record of a changelog. */
export const DISTINCT_VALUES_MAX = 50_000
