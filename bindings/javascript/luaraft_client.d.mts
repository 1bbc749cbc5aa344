// SPDX-License-Identifier: MIT
//
// Written by scripts/javascript --types, from luaraft_client.mjs.

/** The base of this module's errors. */
export class RaftError extends Error {
    constructor(code: string, message: string, detail?: any);
    code: string;
    detail: any;
}

/** The service has refused the call, with a code of its own. */
export class Refused extends RaftError {
}

/** The events after a watch's position are gone: read the state again. */
export class PositionLost extends Refused {
}

/** Nothing was applied; or, with apply_failed, the handler has an error. */
export class Failed extends RaftError {
}

/** The command may have been applied. Repeat it only with this key. */
export class OutcomeUnknown extends RaftError {
    constructor({ code, message, detail }: {
        code: string;
        message: string;
        detail?: any;
    }, key: string);
    key: string;
}

/** A lock or lease has ended before its callback. */
export class Lost extends RaftError {
}

/** Iterates over the events of a topic. */
export class Watch {
    protected constructor();
    /** A watch that starts after it gets the events that are still to come. */
    position: string;
    /** Ends the iteration. */
    close(): void;
    [Symbol.asyncIterator](): AsyncGenerator<Event, void>;
}

/** Iterates over the changing answer to a query. */
export class Follow<T = any> {
    protected constructor();
    /** Ends the iteration. */
    close(): void;
    [Symbol.asyncIterator](): AsyncGenerator<T, void>;
}

/** A lock, lease or job. It renews itself while the event loop runs. */
export class Hold {
    protected constructor();
    /** Is aborted when it is lost or given back. */
    get signal(): AbortSignal;
    /** For how many milliseconds it is still surely held. */
    get left(): number;
    /** Whether it is surely held. Once false, it stays false. */
    get held(): boolean;
    /** Gives it back. False: the cluster was not told, so it expires. */
    release(): Promise<boolean>;
}

export class Lock extends Hold {
    protected constructor();
    name: string;
    /** Higher than the token of every earlier holder. */
    token: number;
}

/** Its keys end with it. */
export class Lease extends Hold {
    protected constructor();
    id: string;
    /** Sets a key of this lease, and returns the new revision. */
    set(key: string, value: any, options?: undefined): Promise<number>;
}

/** A callback's return finishes it, and an error gives it back. If it was lost,
 *  the callback may have left its work undone, and Lost is thrown. */
export class Job extends Hold {
    protected constructor();
    id: number;
    attempt: number;
    value: any;
    /** Gives it back. The queue offers it again after 'delay' milliseconds. */
    release(delay?: number | undefined): Promise<boolean>;
    /** Deletes the job, and returns whether it still existed. */
    done(): Promise<boolean>;
}

/** Calls a cluster. One client can serve a whole process. */
export class Client {
    constructor(addresses?: string | string[] | undefined, options?: {
        tls?: string | undefined;
        timeout?: number | undefined;
        batch?: boolean | undefined;
    } | undefined);
    timeout: number;
    /** Ends all calls and watches. Locks, leases and jobs are no longer held;
     *  they expire unless their holders give them back. */
    close(): Promise<void>;
    /** Applies a command once, and returns its result. With 'wait', a service's
     *  command waits until it is ready. 'key' is the idempotency key, by default
     *  a new one. */
    propose(command: any, options?: {
        wait?: number | undefined;
        key?: string | undefined;
        signal?: AbortSignal | undefined;
    } | undefined): Promise<any>;
    /** Returns the answer. With 'wait', a query may wait for a change. */
    query(query: any, options?: {
        wait?: number | undefined;
        read?: "linear" | "follower" | "lease" | "stale" | undefined;
        maxAge?: number | undefined;
        signal?: AbortSignal | undefined;
    } | undefined): Promise<any>;
    /** Waits for a lock, which 'count' clients may hold at once. With a callback,
     *  it gives the lock back afterwards, and returns the callback's result. */
    lock<T = Lock>(name: string, options?: (Terms & {
        owner?: string | undefined;
        count?: number | undefined;
    }) | undefined, callback?: ((lock: Lock) => T | Promise<T>) | undefined): Promise<T>;
    /** Returns a new lease of the store; or takes a callback, as lock does. */
    lease<T_1 = Lease>(options?: {
        ttl?: number | undefined;
        signal?: AbortSignal | undefined;
    } | undefined, callback?: ((lease: Lease) => T_1 | Promise<T_1>) | undefined): Promise<T_1>;
    /** Waits for the oldest free job of a queue; it takes a callback too. */
    take<T_2 = Job>(queue: string, options?: Terms | undefined, callback?: ((job: Job) => T_2 | Promise<T_2>) | undefined): Promise<T_2>;
    /** Follows the events after a position, or from now on. It outlasts an
     *  outage, and calls onContact(false) and onContact(true) around it. */
    watch(topic: string, options?: WatchOptions | undefined): Promise<Watch>;
    /** Yields the answer, and then each changed answer. It may skip states, but
     *  never goes back. It outlasts an outage, as a watch does. */
    follow(query: any, options?: FollowOptions | undefined): Follow<any>;
}

export type FollowOptions = {
    signal?: AbortSignal;
    onContact?: (hasContact: boolean) => void;
};

export type Event = {
    position: string;
    index: number;
    value: any;
};

export type WatchOptions = {
    after?: string;
    prefix?: string;
    signal?: AbortSignal;
    onContact?: (hasContact: boolean) => void;
};

/** The signal cancels the wait, and not what was got. */
export type Terms = {
    ttl?: number;
    wait?: number;
    signal?: AbortSignal;
};
