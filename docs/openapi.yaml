# SPDX-License-Identifier: MIT
openapi: 3.0.3
info:
  title: luaraft
  version: 2.1.0
  description: >-
    The HTTP interface of a member; docs/reference/http.md explains it. With TLS, every
    path but /health needs a client certificate, or the token where it is listed.
servers:
  - url: http://127.0.0.1:7101
paths:
  /propose:
    post:
      operationId: propose
      summary: Apply a command
      description: >-
        With Content-Type application/x-ndjson, the body is a batch of 1 to 64 lines of the schema batch_command.
        Status 200 then has the schema batch_answers.
      parameters:
        - name: Idempotency-Key
          in: header
          description: A repetition with this key returns the first result. A key luaraft-series-NAME.NUMBER replaces the lower numbers of NAME.
          schema: {type: string, minLength: 1, maxLength: 255}
          example: order-4711
        - name: age_ms
          in: query
          description: For a repetition with a key, the milliseconds since its first attempt. If the key is absent and may have expired, the command is not applied and gets key_expired.
          schema: {type: integer, format: int64, minimum: 0}
        - $ref: "#/components/parameters/forward"
        - $ref: "#/components/parameters/timeout"
        - name: Luaraft-Cancellable
          in: header
          description: Without Luaraft-Sender, the first request that a /cancel of its key has overtaken is refused.
          schema: {type: integer, enum: [1]}
        - $ref: "#/components/parameters/sender"
        - name: Luaraft-Cancel
          in: header
          description: A JSON list of up to 256 idempotency keys. The member cancels them as /cancel does, and only then starts this request.
          schema: {type: string}
        - name: cancel
          in: query
          description: The request is refused unless the member gets Luaraft-Cancel.
          schema: {type: boolean}
        - name: Luaraft-Batch-Bytes
          in: header
          description: In a batch, a stored result that would take the response beyond this size is replaced by the status 303.
          schema: {type: integer, format: int64, minimum: 1}
      requestBody:
        required: true
        content:
          application/json:
            schema: {description: "The command, any value."}
            example: [add, tea, 1]
      responses:
        "200": {$ref: "#/components/responses/result"}
        "307": {$ref: "#/components/responses/redirect"}
        "409": {$ref: "#/components/responses/conflict"}
        "410": {$ref: "#/components/responses/lost"}
        "422": {$ref: "#/components/responses/raised"}
        4XX: {$ref: "#/components/responses/refused"}
        "503": {$ref: "#/components/responses/unavailable"}
        5XX: {$ref: "#/components/responses/failed"}
  /forget:
    post:
      operationId: forget
      summary: Free the result of an idempotency key
      description: The key still prevents a second run. A repetition gets result_lost.
      parameters:
        - name: Idempotency-Key
          in: header
          required: true
          schema: {type: string, minLength: 1, maxLength: 255}
          example: order-4710
        - $ref: "#/components/parameters/forward"
        - $ref: "#/components/parameters/timeout"
      requestBody:
        required: true
        content:
          application/json:
            schema: {description: "Ignored."}
            example: {}
      responses:
        "200": {$ref: "#/components/responses/result"}
        "307": {$ref: "#/components/responses/redirect"}
        4XX: {$ref: "#/components/responses/refused"}
        "503": {$ref: "#/components/responses/unavailable"}
        5XX: {$ref: "#/components/responses/failed"}
  /cancel:
    post:
      operationId: cancel
      summary: Give up the commands with these idempotency keys
      description: A late write is then rare, but still possible. To be sure, repeat the command with its key until you know its outcome.
      parameters:
        - $ref: "#/components/parameters/sender"
        - $ref: "#/components/parameters/forward"
        - $ref: "#/components/parameters/timeout"
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, maxItems: 256, items: {type: string}}
            example: [order-4709]
      responses:
        "200": {$ref: "#/components/responses/result"}
        "307": {$ref: "#/components/responses/redirect"}
        4XX: {$ref: "#/components/responses/refused"}
        "503": {$ref: "#/components/responses/unavailable"}
        5XX: {$ref: "#/components/responses/failed"}
  /query:
    post:
      operationId: query
      summary: Query the state machine
      description: >-
        With Content-Type application/x-ndjson, the body is a batch of 1 to 64 lines of the schema batch_query.
        Status 200 then has the schema batch_answers.
      parameters:
        - name: read
          in: query
          schema: {type: string, enum: [linear, lease, follower, stale], default: linear}
          example: stale
        - name: max_age
          in: query
          description: With read=stale, how old the state may be.
          schema: {$ref: "#/components/schemas/duration"}
          example: 30s
        - name: index
          in: query
          description: With read=stale, the log index that the member must have applied.
          schema: {type: integer, format: int64, minimum: 0}
          example: 1
        - name: wait
          in: query
          description: How long the query may wait for a change, or a stale read for its index. The timeout counts on top.
          schema: {$ref: "#/components/schemas/duration"}
          example: 30s
        - name: follow
          in: query
          description: >-
            Empty, or the cursor of the last result. The query then waits for a changed answer, and the
            result is {changed, cursor, answer}. Not with read=stale.
          allowEmptyValue: true
          schema: {type: string}
        - $ref: "#/components/parameters/forward"
        - $ref: "#/components/parameters/timeout"
      requestBody:
        required: true
        content:
          application/json:
            schema: {description: "The query, any value."}
            example: [get, tea]
      responses:
        "200": {$ref: "#/components/responses/result"}
        "307": {$ref: "#/components/responses/redirect"}
        "422": {$ref: "#/components/responses/raised"}
        4XX: {$ref: "#/components/responses/refused"}
        "503": {$ref: "#/components/responses/unavailable"}
        5XX: {$ref: "#/components/responses/failed"}
  /events:
    get:
      operationId: events
      summary: Follow the events of a service's topic
      parameters:
        - {name: topic, in: query, required: true, schema: {type: string}, example: changes}
        - name: after
          in: query
          description: A position; by default that of the topic's last event.
          schema: {type: string}
          example: 0-0
        - {name: prefix, in: query, description: Only events whose value has a key that begins so., schema: {type: string}, example: hosts/}
        - {name: Last-Event-ID, in: header, description: A position that replaces after., schema: {type: string}, example: 0-0}
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: >-
            Server-sent events. Each has its position as the id, and {index, position, value} as data.
            An event of the type failure, with the last id and an error as data, ends the stream.
          content:
            text/event-stream: {schema: {type: string}}
        "422": {$ref: "#/components/responses/raised"}
        4XX: {$ref: "#/components/responses/refused"}
        "503": {$ref: "#/components/responses/unavailable"}
        5XX: {$ref: "#/components/responses/failed"}
  /follow:
    get:
      operationId: follow
      summary: Follow the answer of a query
      parameters:
        - {name: query, in: query, required: true, description: The query as JSON., schema: {type: string}, example: '["offers","ann"]'}
        - {name: Last-Event-ID, in: header, description: The id of the last event., schema: {type: string}, example: 5b1e0c7d92a4f36188d0e2b7c4a91f05}
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: >-
            Server-sent events. Each has a cursor as the id, and a changed answer as data.
            An event of the type failure, with the last id and an error as data, ends the stream.
          content:
            text/event-stream: {schema: {type: string}}
        "422": {$ref: "#/components/responses/raised"}
        4XX: {$ref: "#/components/responses/refused"}
        "503": {$ref: "#/components/responses/unavailable"}
        5XX: {$ref: "#/components/responses/failed"}
  /health:
    get:
      operationId: health
      summary: Whether this member can serve
      description: HEAD and OPTIONS get the same status, for load balancers.
      parameters:
        - {name: leader, in: query, description: The member must be the leader., schema: {type: boolean}, example: true}
        - {name: linear, in: query, description: A linear read must succeed here., schema: {type: boolean}, example: true}
        - {name: live, in: query, description: The member only has to answer., schema: {type: boolean}, example: false}
        - name: max_lag
          in: query
          description: The member must have applied what was committed this long ago.
          schema: {$ref: "#/components/schemas/duration"}
          example: 30s
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: The member meets all conditions.
          content:
            application/json:
              schema:
                type: object
                required: [healthy]
                properties:
                  healthy: {type: boolean, enum: [true]}
                  troubles:
                    type: array
                    items: {type: string}
                    description: The names of the member's troubles, if it has any.
        4XX: {$ref: "#/components/responses/refused"}
        "503": {$ref: "#/components/responses/unavailable"}
  /status:
    get:
      operationId: status
      summary: The status of this member
      parameters: [$ref: "#/components/parameters/timeout"]
      responses:
        "200":
          description: The status.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/status"}
        4XX: {$ref: "#/components/responses/refused"}
        5XX: {$ref: "#/components/responses/failed"}
  /members:
    get:
      operationId: members
      summary: The configuration, as this member knows it
      parameters: [$ref: "#/components/parameters/timeout"]
      responses:
        "200":
          description: The configuration.
          content:
            application/json:
              schema:
                type: object
                required: [index, committed, leader, members]
                properties:
                  index: {type: integer, format: int64}
                  committed: {type: boolean}
                  leader: {type: integer, description: 0 if unknown.}
                  members: {$ref: "#/components/schemas/members"}
        4XX: {$ref: "#/components/responses/refused"}
        5XX: {$ref: "#/components/responses/failed"}
  /cluster:
    get:
      operationId: cluster
      summary: The status of all members, and the recent events of this one
      security: [{}, bearer: [], password: []]
      parameters: [$ref: "#/components/parameters/timeout"]
      responses:
        "200":
          description: Each member has either a status or an error.
          content:
            application/json:
              schema:
                type: object
                required: [id, cluster_name, clock_us, members, events]
                properties:
                  id: {type: integer}
                  cluster_name: {type: string}
                  clock_us: {type: integer, format: int64, description: The monotonic clock of this member.}
                  waiting_for: {type: string, description: Why a host without a log waits.}
                  address: {type: string, description: The address of a host without a log.}
                  members:
                    type: array
                    items:
                      type: object
                      required: [id, address, learner]
                      properties:
                        id: {type: integer}
                        address: {type: string}
                        learner: {type: boolean}
                        status: {$ref: "#/components/schemas/status"}
                        error: {type: string}
                  events:
                    type: array
                    items:
                      type: object
                      required: [time_us, level, term, text]
                      properties:
                        time_us: {type: integer, format: int64, description: Microseconds since 1970.}
                        level: {type: string, enum: [error, warn, info]}
                        term: {type: integer, format: int64}
                        text: {type: string}
        4XX: {$ref: "#/components/responses/refused"}
        5XX: {$ref: "#/components/responses/failed"}
  /metrics:
    get:
      operationId: metrics
      summary: The metrics of this member
      security: [{}, bearer: [], password: []]
      parameters: [$ref: "#/components/parameters/timeout"]
      responses:
        "200":
          description: The text format of Prometheus.
          content:
            text/plain: {schema: {type: string}}
        4XX: {$ref: "#/components/responses/refused"}
        5XX: {$ref: "#/components/responses/failed"}
  /metrics/service:
    get:
      operationId: gauges
      summary: The gauges of a service, from the state of this member
      parameters: [$ref: "#/components/parameters/timeout"]
      responses:
        "200":
          description: The text format of Prometheus.
          content:
            text/plain: {schema: {type: string}}
        4XX: {$ref: "#/components/responses/refused"}
        5XX: {$ref: "#/components/responses/failed"}
  /:
    get:
      operationId: page
      summary: The live page
      security: [{}, bearer: [], password: []]
      parameters: [$ref: "#/components/parameters/timeout"]
      responses:
        "200":
          description: The page.
          content:
            text/html: {schema: {type: string}}
        4XX: {$ref: "#/components/responses/refused"}
        5XX: {$ref: "#/components/responses/failed"}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer}
    password: {type: http, scheme: basic, description: The token is the password of any user.}
  parameters:
    timeout:
      name: timeout
      in: query
      description: How long to wait for the member; 5s by default.
      schema: {$ref: "#/components/schemas/duration"}
      example: 60s
    forward:
      name: Luaraft-Forward
      in: header
      description: With 1, a follower serves the request in the leader's place. With 0, it redirects. By default, serve --forward decides.
      schema: {type: integer, enum: [0, 1]}
    sender:
      name: Luaraft-Sender
      in: header
      description: A random id of the client, and a number that rises with each request. A /cancel refuses all attempts with its id and a lower number.
      schema: {type: string, pattern: '^[0-9a-f]{16}\.[0-9]{1,15}$'}
  responses:
    result:
      description: What the machine returned.
      headers:
        Luaraft-Queued: {description: "Milliseconds for which the call has waited while the machine served others.", required: false, schema: {type: integer}}
        Luaraft-Leader: {description: "This request's URL at the leader, if a follower has served it.", required: false, schema: {type: string}}
      content:
        application/json:
          schema:
            type: object
            required: [result]
            properties:
              result: {description: "Any value, also null."}
    redirect:
      description: Nothing was done; repeat the request at the leader.
      headers:
        Location: {required: true, schema: {type: string}}
      content: &error
        application/json:
          schema: {$ref: "#/components/schemas/error"}
    refused: {description: Nothing was done; the request is wrong or not allowed., content: *error}
    conflict: {description: Nothing was done; the key belongs to another command., content: *error}
    lost: {description: The command was applied once (at most once after key_expired or if its series has passed the key); its result is gone., content: *error}
    raised:
      description: The machine raised an error.
      headers:
        Retry-After: {description: "Seconds, if a service's refusal says when to try again.", required: false, schema: {type: integer}}
      content: *error
    unavailable:
      description: This request did nothing; try later or elsewhere.
      headers: &overloaded
        Luaraft-Overloaded: {description: "1 with status 503 or 504, if the member is overloaded.", required: false, schema: {type: integer}}
      content: *error
    failed: {description: After 500 and 504 a command may have been applied., headers: *overloaded, content: *error}
  schemas:
    duration: {type: string, pattern: '^[0-9]+(\.[0-9]*)?(us|ms|s|min|h)$'}
    error:
      type: object
      required: [error, message]
      properties:
        error: {type: string, description: "A code of docs/reference/protocol.md, such as not_leader."}
        message: {type: string}
        refused: {type: string, description: "With apply_failed: the code with which a service has refused the call, such as not_ready."}
        detail:
          type: object
          properties:
            leader: {type: integer}
            address: {type: string}
            retry_ms: {type: integer}
    # No operation refers to these three, so that a generated method has one type of body and of result.
    batch_command:
      type: object
      required: [command]
      additionalProperties: false
      properties:
        command: {description: "The command, any value."}
        key: {type: string, minLength: 1, maxLength: 255, description: The idempotency key.}
      example: {command: [add, milk, 1], key: order-4712}
    batch_query:
      type: object
      required: [query]
      additionalProperties: false
      properties:
        query: {description: "The query, any value."}
      example: {query: [get, milk]}
    batch_answers:
      type: array
      items:
        type: object
        required: [status]
        properties:
          status: {type: integer, description: The status that the call would get alone.}
        oneOf:
          - {required: [result], properties: {result: {description: "Any value, also null."}}}
          - {properties: {status: {enum: [303], description: The command has succeeded. Repeat it alone with its key to get the result.}}}
          - $ref: "#/components/schemas/error"
    members:
      type: array
      items:
        type: object
        required: [id, address, voter, learner]
        properties:
          id: {type: integer}
          address: {type: string}
          voter: {type: boolean}
          learner: {type: boolean}
          lag: {type: integer, format: int64, description: How many entries the member lags. Only the leader reports this.}
    status:
      type: object
      description: docs/reference/status.md lists all keys.
      required: [id, cluster_name, role, term, leader, commit, applied, members]
      properties:
        id: {type: integer}
        cluster_name: {type: string}
        role: {type: string, enum: [follower, pre_candidate, candidate, leader, waiting]}
        term: {type: integer, format: int64}
        leader: {type: integer, description: 0 if unknown.}
        commit: {type: integer, format: int64}
        applied: {type: integer, format: int64}
        members: {$ref: "#/components/schemas/members"}
