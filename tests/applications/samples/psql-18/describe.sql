SET search_path = library;
\d
\d+ book
\d+ loan
\d+ loan_2024
\d loan_other
\d+ note
\d+ urgent_note
\d+ cheap
\d+ demand
\d ticket
\d book_id_seq
\d+ book_title
\d book_words
\d loan_book
\d shelf
\da
\dd
\dD+
\ddp
\df
\df+ fine
\dfp
\dft
\di
\dm
\dn+ library
\dp
\dP
\ds
\dT+
\dv
\sf log_book
\sf fine
\sf forget
\sv cheap
\dE
\des
\det
\deu
\dew
\dl
\dRp
\dRs
\dX
\dy
