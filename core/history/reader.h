/* SPDX-License-Identifier: MIT
**
** reader.h - reading a history from a text that arrives in parts.
**
** The text has one of these forms, which is detected from its beginning:
**
**   JSON   {"process":1,"type":"invoke","f":"write","value":3,"time":1000}
**   EDN    {:process 1, :type :invoke, :f :write, :value 3, :time 1000000}
**   log    1    :invoke    :write    3
**
** In JSON and EDN the events may simply follow each other, or be enclosed in
** lists. A log is the text output of Jepsen. Its lines may begin with a
** logger's prefix, such as "INFO jepsen.util -"; in that case lines without an
** event are skipped. Events of the process "nemesis", which injects the faults
** in a Jepsen test, are skipped too.
**
** Times are in microseconds, except in EDN, where Jepsen writes nanoseconds. */

#ifndef RAFT_HISTORY_READER_H
#define RAFT_HISTORY_READER_H

#include "history/encoding.h"
#include "history/history.h"
#include "history/parse.h"

enum reader_form { READER_UNKNOWN, READER_JSON, READER_EDN, READER_LOG };

struct reader {
  struct history *history;
  struct encoding encoding;
  struct raft_buffer text;   /* input that has not been parsed yet */
  struct raft_buffer values; /* values of the event that is being read */
  struct parse parse;
  enum reader_form form;
  bool is_in_list;   /* the parser is inside a list of events */
  /* The lines have prefixes such as "INFO jepsen.util -". Such a log also
  ** contains other messages, so lines without an operation are skipped. */
  bool has_prefixes;
  bool has_lines;    /* the log has had a line with an operation */
  bool may_lack_calls; /* set by the caller: accepts only completions too */
  size_t needed;     /* parsing resumes once 'text' has this many bytes */
  size_t counted;    /* lines have been counted up to this position */
  uint32_t line;     /* from 1; after an error, the line of the mistake */
};

/* Prepares to read events into 'history', which must be empty. 'integer_max' is
** the largest integer that the caller can represent exactly. */
void reader_init (struct reader *reader, struct history *history,
                  int64_t integer_max);
void reader_free (struct reader *reader);

/* Reads the next part of the text. 'is_last' is true for the last part.
** Errors: RAFT_ENOMEM, RAFT_ETOO_LARGE, RAFT_EMALFORMED. After RAFT_EMALFORMED,
** reader->line is the line of the mistake, and *detail explains it. */
int reader_feed (struct reader *reader, const void *data, size_t size,
                 bool is_last, struct raft_detail *detail);

/* The fields of an event, which event.c collects while it parses the event. */
enum reader_field {
  FIELD_PROCESS, FIELD_TYPE, FIELD_F, FIELD_KEY, FIELD_VALUE, FIELD_TIME,
  FIELD_AGE, FIELD_REASON, FIELD_ERROR, FIELD_MESSAGE, FIELD_LOGGER,
  FIELD_PROCESS_NAME, FIELD_INDEX, FIELD_COUNT
};
struct reader_event {
  struct { /* offsets in reader->values; 'end' is 0 for a missing field */
    size_t at;
    size_t end;
    size_t inexact; /* position of a rounded number, or PARSE_NONE */
  } fields[FIELD_COUNT];
  size_t at; /* position of the event in the text */
  struct ignored_set ignored;
};

/* Reads the event at parse->at, which begins with a brace. Returns one of the
** codes listed in parse.h. */
int reader_read_event (struct reader *reader, struct reader_event *event);
/* Adds an event to the history. Errors: as reader_feed. */
int reader_add_event (struct reader *reader,
                      const struct reader_event *event);

/* Reads the log line from parse->at to parse->size (log.c). Returns one of the
** codes listed in parse.h. */
int reader_read_line (struct reader *reader);
/* Handles a Jepsen log that was written as JSON. Each 'record' of such a log
** names a logger instead of a process. Parses the first line of the record's
** field "message" as a line of a plain log. */
int reader_read_record (struct reader *reader,
                        const struct reader_event *record);

#endif
