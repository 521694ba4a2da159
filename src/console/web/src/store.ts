import { useLayoutEffect, useMemo, useReducer } from 'preact/hooks';

/** A value that parts of the page follow. */
export class Store<T> {
  private readonly told = new Set<() => void>();

  constructor(private current: T) {}

  get value(): T {
    return this.current;
  }

  set(value: T): void {
    if (Object.is(value, this.current)) return;
    this.current = value;
    for (const each of [...this.told]) each();
  }

  listen(told: () => void): () => void {
    this.told.add(told);
    return () => this.told.delete(told);
  }
}

/** The value, now and whenever it changes. */
export function use<T>(store: Store<T>): T {
  const [, redraw] = useReducer((count: number, _: void) => count + 1, 0);
  useLayoutEffect(() => store.listen(redraw), [store]);
  return store.value;
}

/** A store that this tab keeps when it is loaded again, and nobody else sees. */
export function kept(name: string, otherwise: string): Store<string> {
  const store = new Store(sessionStorage.getItem(name) ?? otherwise);
  store.listen(() => sessionStorage.setItem(name, store.value));
  return store;
}

/** What a user has typed. It outlives its page and a reload, until it is set to undefined. */
export function useDraft<T>(name: string): [T | undefined, (draft?: T) => void] {
  const store = useMemo(() => kept(`draft ${name}`, ''), [name]);
  const text = use(store);
  return [useMemo(() => (text ? JSON.parse(text) : undefined), [text]), (draft) => store.set(JSON.stringify(draft) ?? '')];
}
