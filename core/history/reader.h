/* SPDX-License-Identifier: MIT
**
** reader.h - reading a history from a text that arrives in parts.
**
** The text has one of these forms, which its beginning shows:
**
**   JSON   {"process":1,"type":"invoke","f":"write","value":3,"time":1000}
**   EDN    {:process 1, :type :invoke, :f :write, :value 3, :time 1000000}
**   log    1    :invoke    :write    3
**
** In JSON and EDN the events may be elements of lists. Jepsen writes logs with
** and without the prefix of a logger; other lines of such a log are skipped.
** Events of the process "nemesis", the faults of a test, are skipped too.
**
** Times are in microseconds; in EDN in nanoseconds, as Jepsen writes them. */

#ifndef RAFT_HISTORY_READER_H
#define RAFT_HISTORY_READER_H

#include "history/encoding.h"
#include "history/history.h"
#include "history/parse.h"

enum reader_form { READER_UNKNOWN, READER_JSON, READER_EDN, READER_LOG };

struct reader {
  struct history *history;
  struct encoding encoding;
  struct raft_buffer text;   /* what has not been read yet */
  struct raft_buffer values; /* values of the event that is being read */
  struct parse parse;
  enum reader_form form;
  bool is_in_list;   /* within the brackets around all events */
  bool has_prefixes; /* a logger wrote the text: other lines are allowed */
  bool has_lines;    /* the log has had a line with an operation */
  size_t needed;     /* do not try again before 'text' has so many bytes */
  size_t counted;    /* position up to which 'line' counts */
  uint32_t line;     /* from 1; after an error, the line of the mistake */
};

RAFT_HIDDEN_BEGIN

/* 'integer_max' as in struct parse. The history must be empty. */
void reader_init (struct reader *reader, struct history *history,
                  int64_t integer_max);
void reader_free (struct reader *reader);

/* Reads the next part of the text. 'is_last' tells that no more will come.
** Errors: RAFT_ENOMEM, RAFT_ETOO_LARGE; RAFT_EMALFORMED with reader->line and
** an explanation in *detail. */
int reader_feed (struct reader *reader, const void *data, size_t size,
                 bool is_last, struct raft_detail *detail);

/* event.c: an event while its fields are read. */
enum reader_field {
  FIELD_PROCESS, FIELD_TYPE, FIELD_F, FIELD_KEY, FIELD_VALUE, FIELD_TIME,
  FIELD_AGE, FIELD_REASON, FIELD_MESSAGE, FIELD_LOGGER, FIELD_COUNT
};
struct reader_event {
  struct { /* positions in reader->values; 'end' 0: there is no such field */
    size_t at;
    size_t end;
    size_t inexact; /* as in struct parse */
  } fields[FIELD_COUNT];
  size_t at; /* position of the event in the text */
};

/* Reads the event at parse->at, which begins with a brace. The results are
** those of parse.h. */
int reader_read_event (struct reader *reader, struct reader_event *event);
/* Adds an event to the history. Errors: as reader_feed. */
int reader_add_event (struct reader *reader,
                      const struct reader_event *event);

/* log.c: reads the line from parse->at to parse->size. The results are those of
** parse.h. */
int reader_read_line (struct reader *reader);
/* Reads the message of a logger's JSON record as a line of a log. */
int reader_read_record (struct reader *reader,
                        const struct reader_event *record);

RAFT_HIDDEN_END

#endif
