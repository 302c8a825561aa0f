/** The properties under which a statement runs. */
export type Config = ReadonlyMap<string, string>
