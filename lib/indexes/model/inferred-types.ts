// The types of `withIndexes`: its argument, and the key type that follows for each index.

import type { IndexFields, IndexKey, IndexKeys, IndexOptions } from './types.ts'

/** The values that a field contributes: the elements of an array, and neither null nor undefined. */
type Elements<Type> = Type extends readonly (infer One)[] ? Elements<One> : NonNullable<Type>

/** The paths of the fields of a type, up to five names deep. */
type Path<Type, Depth extends readonly unknown[] = []> = unknown extends Type
  ? string
  : Depth['length'] extends 5
    ? never
    : PathIn<Elements<Type>, [...Depth, unknown]>

type PathIn<Type, Depth extends readonly unknown[]> = Type extends Date | string | number | boolean
  ? never
  : {
      [Name in keyof Type & string]: Name | `${Name}.${Path<Type[Name], Depth>}`
    }[keyof Type & string]

type FieldIn<Type, Name> = Type extends unknown ? (Name extends keyof Type ? Type[Name] : never) : never

type KeyAt<Type, Field> = unknown extends Type
  ? IndexKey
  : Field extends `${infer Name}.${infer Rest}`
    ? KeyAt<FieldIn<Elements<Type>, Name>, Rest>
    : unknown extends FieldIn<Elements<Type>, Field>
      ? IndexKey
      : Extract<Elements<FieldIn<Elements<Type>, Field>>, IndexKey>

type Optional<Type, Name> = Type extends unknown ? (Name extends keyof Type ? Type[Name] : undefined) : never

/** null if the field, or an object on its path, may be null or absent. */
type NullAt<Type, Field> = Field extends `${infer Name}.${infer Rest}`
  ? NullAt<Type, Name> | NullAt<FieldIn<Elements<Type>, Name>, Rest>
  : [Extract<Optional<Elements<Type>, Field>, null | undefined>] extends [never]
    ? never
    : null

type Source<Key, Value> = Path<Value> | readonly Path<Value>[] | ((value: Value, key: Key) => IndexKeys)

/** The declaration of an index that covers hashes, whose fields the type of the values does not list. */
export type HashesDeclaration = IndexOptions & { readonly on: IndexFields; readonly hashes: true }

/** For each name of an index: its field, fields or function, or an object that has them in `on` beside the options. */
export type IndexDeclarations<Key, Value> = Readonly<
  Record<string, Source<Key, Value> | (IndexOptions & { readonly on: Source<Key, Value> }) | HashesDeclaration>
>

type KeyOfSource<Value, Given> = Given extends (...parameters: never[]) => infer Returned
  ? NonNullable<Returned extends readonly (infer One)[] ? One : Returned>
  : Given extends readonly unknown[]
    ? { readonly [Column in keyof Given]: KeyAt<Value, Given[Column]> | NullAt<Value, Given[Column]> }
    : KeyAt<Value, Given> | NullAt<Value, Given>

/** For each name of an index, the type of its keys. */
export type DeclaredIndexes<Value, Declared> = {
  readonly [Name in keyof Declared]: Declared[Name] extends { hashes: true }
    ? IndexKey
    : KeyOfSource<Value, Declared[Name] extends { on: infer On } ? On : Declared[Name]>
}
